package dashboard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/auth/quota"
	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/record"
)

const (
	maxSearches   = 16 // open at once
	maxScanning   = 2  // of those, how many hold a fetch's records
	maxMatches    = 100
	maxSearchRead = 4 << 30 // bytes, after which the viewer has to continue
	progressEvery = 200 * time.Millisecond
	searchPause   = 250 * time.Millisecond // when there is nothing to read
	stalledAfter  = 15 * time.Second
)

// searchRequest is the body of POST /api/dashboard/search.
type searchRequest struct {
	Topic     string          `json:"topic"`
	Partition *int32          `json:"partition"`
	From      string          `json:"from"` // as raftsman consume --offset
	Next      map[int32]int64 `json:"next"` // instead, from the end of an earlier search
	Key       string          `json:"key"`
	Value     string          `json:"value"`
	Header    string          `json:"header"`
	Committed bool            `json:"read_committed"`
	Follow    bool            `json:"follow"`
	Limit     int             `json:"limit"`     // of matches
	MaxBytes  int64           `json:"max_bytes"` // to read
}

// SearchEvent is a line of a search's response: a match, or the progress. The last has End.
type SearchEvent struct {
	Record  *Record         `json:"record,omitempty"`
	Scanned int64           `json:"scanned"` // records
	Bytes   int64           `json:"bytes"`
	Done    int64           `json:"done"` // offsets
	Total   int64           `json:"total"`
	End     string          `json:"end,omitempty"` // complete, limit, bytes or failed
	Error   string          `json:"error,omitempty"`
	Next    map[int32]int64 `json:"next,omitempty"`
}

// search is one request's scan. It ends with the request, so closing the page stops it.
type search struct {
	searchRequest
	scan    *scan
	filter  clientutil.Filter
	matches int
	state   SearchEvent
	send    func(SearchEvent) error
}

func (d *Dashboard) search(w http.ResponseWriter, r *http.Request) {
	select {
	case d.searches <- struct{}{}:
		defer func() { <-d.searches }()
	default:
		refuse(w, http.StatusServiceUnavailable, fmt.Sprintf("%d searches are running on this node", maxSearches), "stop one, or use another node")
		return
	}
	var s search
	c := d.call(r)
	err := readBody(w, r, &s.searchRequest)
	if err == nil {
		err = c.authorize(auth.Read, auth.Topic(s.Topic))
	}
	if err == nil {
		err = s.open(r.Context(), d)
	}
	if err != nil {
		respond(w, nil, err)
		return
	}
	defer s.scan.client.Close()
	rc, enc, viewer := http.NewResponseController(w), json.NewEncoder(w), d.viewer(r.Context())
	_ = rc.SetReadDeadline(time.Time{}) // where that fails, the search ends with the deadline
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("X-Accel-Buffering", "no")
	s.send = func(e SearchEvent) error {
		if e.End == "" && (viewer.gate.Check(&viewer.caller) != nil || !viewer.sees(auth.Read, auth.Topic(s.Topic))) {
			return errors.New("your login or your permission to read the topic has ended")
		}
		_ = rc.SetWriteDeadline(time.Now().Add(sendTimeout)) // as above
		return cmp.Or(enc.Encode(e), rc.Flush())
	}
	if s.state.End, err = s.run(r.Context(), d); err != nil {
		s.state.End, s.state.Error = "failed", err.Error()
	}
	s.state.Next = s.scan.next
	_ = s.progress() // the viewer may have gone
}

func (s *search) open(ctx context.Context, d *Dashboard) (err error) {
	if s.filter, err = clientutil.NewFilter(s.Key, s.Value, slices.DeleteFunc([]string{s.Header}, func(h string) bool { return h == "" })); err != nil {
		return badRequest{err}
	}
	from, err := clientutil.ParseWhere("from", cmp.Or(s.From, "start"), d.opts.Now())
	if err != nil {
		return badRequest{err}
	}
	if s.Limit <= 0 || s.Limit > maxMatches {
		s.Limit = maxMatches
	}
	if s.MaxBytes <= 0 || s.MaxBytes > maxSearchRead {
		s.MaxBytes = maxSearchRead
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	s.scan, err = d.kafka.openScan(ctx, &s.searchRequest, from)
	return err
}

// run returns why it has ended.
func (s *search) run(ctx context.Context, d *Dashboard) (string, error) {
	var told time.Time
	for moved := time.Now(); ; {
		switch {
		case !s.Follow && len(s.scan.unread()) == 0:
			return "complete", nil
		case !s.Follow && s.matches >= s.Limit:
			return "limit", nil
		case s.state.Bytes >= s.MaxBytes:
			return "bytes", nil
		case time.Since(told) >= progressEvery:
			if err := s.progress(); err != nil {
				return "", err
			}
			told = time.Now()
		}
		before, _ := s.scan.position()
		found, err := s.round(ctx, d)
		throttled := errors.Is(err, quota.ErrExceeded)
		for i := range found {
			if err := s.send(SearchEvent{Record: &found[i]}); err != nil {
				return "", err
			}
		}
		after, _ := s.scan.position()
		if after > before || throttled || s.Follow && err == nil {
			moved = time.Now()
		} else if time.Since(moved) > stalledAfter || errors.Is(err, record.ErrTooLarge) || errors.As(err, new(unknownError)) {
			return "", cmp.Or(err, errors.New("some partitions can't be read now"))
		}
		var pause time.Duration
		if after == before || s.Follow && len(found) > 0 {
			pause = searchPause
		}
		select {
		case <-d.hub.done:
			return "", errors.New("the node is stopping")
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(pause):
		}
	}
}

func (s *search) progress() error {
	s.state.Done, s.state.Total = s.scan.position()
	return s.send(s.state)
}

// round reads once from each leader. Each partition gets a share of the matches, so that a
// page shows all of them near the start.
func (s *search) round(ctx context.Context, d *Dashboard) (found []Record, err error) {
	select {
	case d.scanning <- struct{}{}:
		defer func() { <-d.scanning }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	account := d.account(ctx, auth.ConsumerByteRate)
	if account.Charge(0) > 0 {
		return nil, quota.ErrExceeded
	}
	room := s.Limit
	if !s.Follow {
		room -= s.matches
	}
	share, taken := max(room/max(len(s.scan.unread()), 1), 1), make(map[int32]int)
	shown := shownSize{32 << 10, 1 << 10}
	if s.Limit == 1 {
		shown = shownSize{1 << 20, 64 << 10}
	}
	err = s.scan.read(ctx, func(r *kgo.Record) bool {
		if s.filter.Wants(r) {
			if len(found) >= room || taken[r.Partition] >= share {
				return false
			}
			taken[r.Partition]++
			found = append(found, shown.record(r))
		}
		s.state.Scanned++
		s.state.Bytes += int64(len(r.Key) + len(r.Value))
		return true
	})
	account.Charge(float64(s.scan.fetched))
	s.matches += len(found)
	return found, err
}
