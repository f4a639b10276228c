package proxy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The gateway knows every topic, and a client may not. A topic that exists is denied by its
// leader. So that one which does not exist or has no leader looks the same, a node is asked in
// the client's name whether it may describe the topic. If not, the request goes to that node,
// which denies it in the same words as a leader.

// visibleFor is how long a node's word on that counts.
const visibleFor = time.Second

// unknownTopics remembers whether a session's client may describe some topics.
type unknownTopics struct {
	mu     sync.Mutex
	byName map[string]visibility
}

type visibility struct {
	denied bool
	until  time.Time
}

// leader is view.leader for the session's client.
func (s *session) leader(p part) (int32, error) {
	node, err := s.g.view.leader(p)
	unknown := errors.Is(err, kerr.UnknownTopicOrPartition)
	if s.g.opts.Authenticator == nil || p.name == "" || !unknown && !errors.Is(err, kerr.LeaderNotAvailable) {
		return node, err
	}
	s.unknown.mu.Lock()
	v := s.unknown.byName[p.name]
	s.unknown.mu.Unlock()
	switch stale := time.Now().After(v.until); {
	case stale && unknown:
		return -1, errUnasked
	case stale || !v.denied:
		return node, err
	}
	if home, ok := s.g.view.home(); ok {
		return home, nil
	}
	return -1, kerr.LeaderNotAvailable
}

// refresh is view.refresh for the session's client.
func (s *session) refresh(ctx context.Context, keys []topicKey) {
	s.g.view.refresh(ctx, keys)
	home, ok := s.g.view.home()
	if s.g.opts.Authenticator == nil || !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	for some := range slices.Chunk(keys, maxAsked) {
		req := metadataRequest()
		for _, k := range some {
			if k.name != "" && len(k.name) <= maxTopicName {
				req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &k.name})
			}
		}
		l, err := s.link(home, classOther)
		if err != nil || len(req.Topics) == 0 {
			continue
		}
		if resp, err := s.g.ask(ctx, l, req, s.client.Client().ClientID); err == nil {
			s.unknown.learn(resp.(*kmsg.MetadataResponse).Topics)
		}
	}
}

func (u *unknownTopics) learn(topics []kmsg.MetadataResponseTopic) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byName == nil || len(u.byName) >= maxMissing {
		u.byName = make(map[string]visibility)
	}
	for _, t := range topics {
		if t.Topic != nil {
			u.byName[*t.Topic] = visibility{t.ErrorCode == kerr.TopicAuthorizationFailed.Code, time.Now().Add(visibleFor)}
		}
	}
}
