package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// agreementWait is how long nodes get to agree on whether a topic exists.
	agreementWait = 2 * time.Second
	// maxWatchInterval is the longest pause between two checks of whileExisting.
	maxWatchInterval = 3 * time.Second
)

var errTopicDeleted = errors.New("a topic was deleted")

// deleted returns the names of the topics that no node knows by their id any more. Most requests
// name a topic, so their answers count only if this shows afterwards that it is still the same one.
func (s *source) deleted(ctx context.Context, topics []Topic) (names []string, err error) {
	if len(topics) == 0 {
		return nil, nil
	}
	ids := make(map[string]string)
	var asked []kmsg.MetadataRequestTopic
	for _, t := range topics {
		ids[t.Name] = t.ID
		asked = append(asked, kmsg.MetadataRequestTopic{Topic: &t.Name})
	}
	until := time.Now().Add(agreementWait)
	err = retry(ctx, func() error {
		nodes, err := s.nodes(ctx)
		if err != nil {
			return err
		}
		all, err := askNodes[*kmsg.MetadataResponse](ctx, s, nodes, func() kmsg.Request {
			return &kmsg.MetadataRequest{Topics: slices.Clone(asked)}
		})
		if len(all) == 0 {
			return errors.Join(errors.New("no node answers"), err)
		}
		lacking := make(map[string]int) // number of nodes, by topic
		for _, resp := range all {
			for _, t := range resp.Topics {
				if t.Topic != nil && (t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == 0 && uuidOf(t.TopicID) != ids[*t.Topic]) {
					lacking[*t.Topic]++
				}
			}
		}
		names = nil
		for name, n := range lacking {
			if n == len(all) {
				names = append(names, name)
			} else if time.Now().Before(until) {
				return fmt.Errorf("the nodes disagree about topic %s", name)
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("look for deleted topics: %w", err)
	}
	return names, nil
}

// checkExisting returns errTopicDeleted if any of the topics was deleted.
func (s *source) checkExisting(ctx context.Context, topics ...Topic) error {
	names, err := s.deleted(ctx, topics)
	if len(names) > 0 {
		return errTopicDeleted
	}
	return err
}

// whileExisting runs step and cancels it when one of the topics is deleted, since it would wait for
// a leader in vain. If step fails after a deletion, the error is errTopicDeleted.
func (s *source) whileExisting(ctx context.Context, topics []Topic, step func(context.Context) error) error {
	topics = slices.Clone(topics) // step may change them
	running, stop := context.WithCancel(ctx)
	defer stop()
	anyDeleted := func() bool { return errors.Is(s.checkExisting(ctx, topics...), errTopicDeleted) }
	// A check may outlast step: cancelling it would close connections that other requests share.
	go func() {
		for pause := retryAfter; pace.Sleep(running, pause) == nil; pause = min(2*pause, maxWatchInterval) {
			if anyDeleted() {
				stop()
			}
		}
	}()
	err := step(running)
	if err == nil || ctx.Err() != nil {
		return err
	}
	if running.Err() != nil {
		return errTopicDeleted
	}
	last, cancel := dial.WithTimeout(ctx, askTimeout) // the cluster may be down
	defer cancel()
	if errors.Is(s.checkExisting(last, topics...), errTopicDeleted) {
		return errTopicDeleted
	}
	return err
}

// readExisting repeats read, which reads about the topics of m by name, until no deletion makes it
// fail. Topics that are deleted by then are removed from m.
func (c *creator) readExisting(ctx context.Context, m *Manifest, read func(context.Context) error) error {
	for {
		failed := c.src.whileExisting(ctx, m.Topics, read)
		if failed != nil && !errors.Is(failed, errTopicDeleted) {
			return failed
		}
		if err := c.dropDeleted(ctx, m); err != nil || failed == nil {
			return err
		}
	}
}

func (c *creator) dropDeleted(ctx context.Context, m *Manifest) error {
	names, err := c.src.deleted(ctx, m.Topics)
	m.markDeleted(names)
	return err
}

func (m *Manifest) markDeleted(names []string) {
	m.Deleted = slices.Concat(m.Deleted, names)
	slices.Sort(m.Deleted)
	m.removeTopics(names)
}

// removeTopics removes topics with everything that refers to them.
func (m *Manifest) removeTopics(names []string) {
	out := func(topic string) bool { return slices.Contains(names, topic) }
	m.Topics = slices.DeleteFunc(m.Topics, func(t Topic) bool { return out(t.Name) })
	m.Missing = slices.DeleteFunc(m.Missing, func(x Missing) bool { return out(x.Topic) })
	for i := range m.Groups {
		m.Groups[i].Offsets = slices.DeleteFunc(m.Groups[i].Offsets, func(o Offset) bool { return out(o.Topic) })
	}
	m.Groups = slices.DeleteFunc(m.Groups, func(g Group) bool { return len(g.Offsets) == 0 })
}

// reconcile adjusts a plan whose topics were listed anew. Earlier topics that the listing lacks stay
// until their deletion is confirmed, and a name that is in use again no longer counts as deleted.
func (m *Manifest) reconcile(earlier []Topic) {
	listed := make(map[string]bool)
	for _, t := range m.Topics {
		listed[t.Name] = true
	}
	m.Deleted = slices.DeleteFunc(slices.Clone(m.Deleted), func(name string) bool { return listed[name] })
	for _, t := range earlier {
		if !listed[t.Name] {
			m.Topics = append(m.Topics, t)
		}
	}
}
