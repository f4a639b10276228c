package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/security/auth"
)

const (
	// failureIsNewFor is as long as the alert RaftsmanJobsLost fires.
	failureIsNewFor = time.Hour
	// sharedLetters is how many records are read from each partition of a topic that several queues use.
	sharedLetters = 1000
)

// Failures say when jobs of a queue last failed in each way, in Unix ms. They are 0 unless that is new.
type Failures struct {
	DeadLetter int64 `json:"dead_letter,omitempty"`
	Dropped    int64 `json:"dropped,omitempty"`
	Removed    int64 `json:"removed,omitempty"`
}

func (f *Failures) addLosses(report progress.Topic, now time.Time) {
	lost := report.Lost
	since := now.Add(-failureIsNewFor).UnixMilli()
	if lost.Dropped.Time >= since {
		f.Dropped = max(f.Dropped, lost.Dropped.Time)
	}
	if lost.Removed.Time >= since {
		f.Removed = max(f.Removed, lost.Removed.Time)
	}
}

// newLetters is what is known of a queue's new dead letters.
type newLetters struct {
	topic  string
	latest int64 // Unix ms; 0: none was found
	err    error // why there may be one all the same
}

// addDeadLetters notes the new letters that the viewer could read on a queue's page. The error says why some may be
// missing.
func (d *Dashboard) addDeadLetters(ctx context.Context, v *viewer, listing groupListing, groups []Group) error {
	var queues []string
	for _, g := range listing.groups {
		if isQueue(g) {
			queues = append(queues, g.Name)
		}
	}
	if len(queues) == 0 {
		return nil
	}
	all, err := askFor(ctx, d.kafka, "new letters", func(ctx context.Context) (map[string]newLetters, error) {
		return d.kafka.newLetters(ctx, queues)
	})
	for i, g := range groups {
		letters, found := all[g.Name]
		if !found || !g.describable || !v.sees(auth.DescribeConfigs, auth.Group(g.Name)) {
			continue
		}
		if letters.topic == "" || v.sees(auth.Read, auth.Topic(letters.topic)) {
			groups[i].Failures.DeadLetter = letters.latest
			err = cmp.Or(err, letters.err)
		}
	}
	return err
}

// newLetters leaves out the queues without a dead-letter topic.
func (k *kafkaSide) newLetters(asking context.Context, queues []string) (map[string]newLetters, error) {
	adm, err := k.admin()
	if err != nil {
		return nil, err
	}
	ctx, cancel := dial.WithTimeout(asking, maxLetterTime)
	defer cancel()
	all := make(map[string]newLetters)
	users := make(map[string][]string) // by topic
	for name, settings := range clientutil.GroupConfigs(ctx, k.client, queues) {
		if settings.Err != nil {
			all[name] = newLetters{err: fmt.Errorf("read the settings of queue %q: %w", name, settings.Err)}
		} else if topic := strings.TrimSpace(settings.Effective[config.DeadLetterTopic]); topic != "" {
			users[topic] = append(users[topic], name)
		}
	}
	if len(users) == 0 { // no topic would mean all
		return all, asking.Err()
	}
	since := k.now().Add(-failureIsNewFor).UnixMilli()
	firstNew, listErr := adm.ListOffsetsAfterMilli(ctx, since, slices.Collect(maps.Keys(users))...)
	for topic, queues := range users {
		var latest map[string]int64
		from, err := newOffsets(firstNew[topic], listErr)
		if len(from) > 0 {
			var readErr error
			latest, readErr = k.latestLetters(ctx, topic, queues, from)
			err = cmp.Or(err, readErr)
		}
		for _, name := range queues {
			letters := newLetters{topic: topic, latest: latest[name]}
			if err != nil && letters.latest == 0 {
				letters.err = fmt.Errorf("topic %q: %w", topic, err)
			}
			all[name] = letters
		}
	}
	return all, asking.Err()
}

// newOffsets returns where the new records of a topic begin, in the partitions that have some.
func newOffsets(listed map[int32]kadm.ListedOffset, listErr error) (from map[int32]int64, err error) {
	if len(listed) == 0 {
		return nil, listErr
	}
	from = make(map[int32]int64)
	for partition, o := range listed {
		switch {
		case errors.Is(o.Err, kerr.UnknownTopicOrPartition): // the first letter creates it
		case o.Err != nil:
			err = o.Err
		case o.Timestamp > 0:
			from[partition] = o.Offset
		}
	}
	return from, err
}

// latestLetters reads the last of a topic's new records, and returns the time of each group's latest letter. It fails
// if it has not read them all.
func (k *kafkaSide) latestLetters(ctx context.Context, topic string, queues []string, from map[int32]int64) (map[string]int64, error) {
	last := clientutil.Where{Kind: clientutil.ToTail, Offset: 1}
	if len(queues) > 1 {
		last.Offset = sharedLetters
	}
	s, err := k.openScan(ctx, &searchRequest{Topic: topic}, last)
	if err != nil {
		return nil, err
	}
	defer s.client.Close()
	var skipped error
	maps.DeleteFunc(s.next, func(partition int32, _ int64) bool {
		_, hasNew := from[partition]
		return !hasNew
	})
	for partition, next := range s.next {
		if next > from[partition] {
			skipped = errors.New("only its latest records were read")
		}
		s.next[partition] = max(next, from[partition])
	}
	latest := make(map[string]int64)
	err = readStretches(ctx, s, new(Tail), time.Now().Add(maxLetterTime), func(r *kgo.Record) bool {
		for _, h := range r.Headers {
			if h.Key == "__dlq.errors.group" {
				latest[string(h.Value)] = max(latest[string(h.Value)], r.Timestamp.UnixMilli())
			}
		}
		return true
	})
	return latest, cmp.Or(err, skipped)
}
