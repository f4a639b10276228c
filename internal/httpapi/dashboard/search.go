package dashboard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/quota"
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
	From      string          `json:"from"`     // as raftsman consume --offset; a time without an offset is in UTC
	Exact     bool            `json:"exact"`    // only the record at the offset From of Partition
	Next      map[int32]int64 `json:"next"`     // instead, from the end of an earlier search
	TopicID   string          `json:"topic_id"` // from the same event as Next
	Key       string          `json:"key"`
	Value     string          `json:"value"`
	Header    string          `json:"header"`
	Field     string          `json:"field"`          // conditions on the value's fields
	Export    string          `json:"export"`         // one of exportFormats: send all matches, whole, as parts of a file
	Committed *bool           `json:"read_committed"` // default: true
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
	End     string          `json:"end,omitempty"`     // why the reading ended: complete, limit, bytes or failed
	Partial bool            `json:"partial,omitempty"` // matches may be missing whatever End is; Warnings says why
	Error   string          `json:"error,omitempty"`
	Next    map[int32]int64 `json:"next,omitempty"`
	TopicID string          `json:"topic_id,omitempty"` // to which Next belongs

	Data     string   `json:"data,omitempty"`     // the next part of an exported file
	Exported int      `json:"exported,omitempty"` // records
	Warnings []string `json:"warnings,omitempty"` // why the result may lack something
	Instants []string `json:"instants,omitempty"` // how the times in the conditions were read
	Absent   []string `json:"absent,omitempty"`   // in the last event: the filter's fields and headers that no record had
	Gone     string   `json:"gone,omitempty"`     // in the last event: why an exact search has no record
}

// search is one request's scan. It ends with the request, so closing the page stops it.
type search struct {
	searchRequest
	scan    *scan
	schemas *schema.Registry // nil while there is none
	filter  filter
	export  *export // nil in a search for the page
	matches int
	state   SearchEvent
	send    func(SearchEvent) error
	gaps    gaps
	absent  absences
	whyNone string // for an exact search
	unsent  bool   // the scan has passed matches that the viewer did not get
}

func (d *Dashboard) search(w http.ResponseWriter, r *http.Request) {
	hold := streamPlace(r, d.searches)
	if hold == nil {
		refuse(w, http.StatusServiceUnavailable, fmt.Sprintf("%d searches are running on this node, or it is out of connections", maxSearches), "stop one, or use another node")
		return
	}
	defer hold.Release()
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
		d.respondRead(w, nil, err)
		return
	}
	defer s.scan.client.Close()
	rc, enc, viewer := http.NewResponseController(w), json.NewEncoder(w), d.viewer(r.Context())
	_ = rc.SetReadDeadline(time.Time{}) // where that fails, the search ends with the deadline
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("X-Accel-Buffering", "no")
	s.send = func(e SearchEvent) error {
		if (e.End == "" || e.Data != "") && (viewer.gate.Check(&viewer.caller) != nil || !viewer.sees(auth.Read, auth.Topic(s.Topic))) {
			return errors.New("your login or your permission to read the topic has ended")
		}
		_ = rc.SetWriteDeadline(time.Now().Add(sendTimeout)) // as above
		return cmp.Or(enc.Encode(e), rc.Flush())
	}
	if s.state.End, err = s.run(r.Context(), d); err != nil {
		s.state.End, s.state.Error = "failed", cmp.Or(owner.Interruption(r.Context()), err).Error()
	}
	if s.export != nil {
		_ = c.audit(auth.Topic(s.Topic), fmt.Sprintf("export of %d records as %s", s.export.records, s.Export), err) // the state has the error
	}
	if !s.unsent && (err == nil || s.export == nil || s.export.part.Len() == 0) { // or a continuation would skip matches
		s.state.Next, s.state.TopicID = s.scan.next, s.scan.topic.ID.String()
	}
	s.state.Absent = s.absent.names()
	if s.state.End == "complete" && s.matches == 0 {
		s.state.Gone = s.whyNone
	}
	_ = s.progress() // the viewer may have gone
}

func (s *search) open(ctx context.Context, d *Dashboard) (err error) {
	if s.filter, err = newFilter(&s.searchRequest); err != nil {
		return badRequest{err}
	}
	s.absent = newAbsences(&s.filter)
	s.state.Instants = s.filter.instants()
	from, err := d.parseWhere("from", cmp.Or(s.From, "start"))
	if err != nil {
		return err
	}
	filters := s.Key+s.Value+s.Header+s.Field != ""
	readsOn := s.Follow || s.Next != nil || s.Export != ""
	if s.Exact && (filters || readsOn) {
		return badRequest{errors.New("exact cannot be combined with a filter, follow, next or export")}
	}
	if s.Limit <= 0 || s.Limit > maxMatches {
		s.Limit = maxMatches
	}
	if s.MaxBytes <= 0 || s.MaxBytes > maxSearchRead {
		s.MaxBytes = maxSearchRead
	}
	if s.Export != "" {
		if s.export, err = newExport(s.Export); err != nil {
			return badRequest{err}
		}
		s.Follow, s.MaxBytes = false, math.MaxInt64
	}
	ctx, cancel := dial.WithTimeout(ctx, askTimeout)
	defer cancel()
	s.scan, err = d.kafka.openScan(ctx, &s.searchRequest, from)
	if err != nil || !s.Exact {
		return err
	}
	if s.whyNone, err = s.scan.narrowTo(s.Partition, from); err != nil {
		s.scan.client.Close()
	}
	return err
}

// run returns why it has ended.
func (s *search) run(ctx context.Context, d *Dashboard) (string, error) {
	var told time.Time
	var storageErr error // since the last progress; responses are merely empty while a download is repeated
	for moved := time.Now(); ; {
		switch {
		case !s.Follow && len(s.scan.unread()) == 0:
			s.gaps.records[gapUnstable] = s.scan.unstable
			return "complete", nil
		case !s.Follow && s.matches >= s.Limit:
			return "limit", nil
		case s.state.Bytes >= s.MaxBytes:
			return "bytes", nil
		case time.Since(told) >= progressEvery, s.export != nil:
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
				s.unsent = true
				return "", err
			}
		}
		after, _ := s.scan.position()
		if after > before {
			storageErr = nil
		} else if errors.Is(err, kerr.KafkaStorageError) {
			storageErr = err
		}
		if err = cmp.Or(err, storageErr); after > before || throttled || s.Follow && err == nil {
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

// progress sends the state, and what has been exported since the last call.
func (s *search) progress() error {
	e := s.state
	e.Done, e.Total = s.scan.position()
	if s.export != nil && e.Error == "" {
		e.Data, e.Exported, e.Warnings = s.export.take(), s.export.records, s.export.warnings()
	}
	s.gaps.records[gapDeleted] = s.scan.expired
	e.Partial, e.Warnings = s.gaps.partial(), append(e.Warnings, s.gaps.warnings()...)
	err := s.send(e)
	s.unsent = s.unsent || err != nil && e.Data != ""
	return err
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
	shown := listed
	if s.Exact || s.Limit == 1 {
		shown = alone
	}
	if s.schemas == nil {
		s.schemas, _ = d.schemas(ctx)
	}
	err = s.scan.read(ctx, func(r *kgo.Record) bool {
		decoded := decodedRecord{Record: r, schemas: s.schemas}
		switch {
		case !s.filter.wants(ctx, &decoded):
		case s.export != nil:
			if !s.export.add(ctx, &decoded) {
				return false
			}
		case len(found) >= room || taken[r.Partition] >= share:
			return false
		default:
			taken[r.Partition]++
			found = append(found, shown.record(ctx, &decoded, &s.filter))
		}
		s.gaps.add(&decoded)
		s.absent.add(ctx, &decoded) // after that, because it may decode what the filter did not need
		s.state.Scanned++
		s.state.Bytes += int64(len(r.Key) + len(r.Value))
		return true
	})
	account.Charge(float64(s.scan.fetched))
	s.matches += len(found)
	return found, err
}
