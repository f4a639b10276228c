package testcluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// needs are what a request requires: one permit of each list. They are written from Kafka's
// rules, not from the tables that the product decides by.
type needs [][]permit

func allOf(permits ...permit) (n needs) {
	for _, p := range permits {
		n = append(n, []permit{p})
	}
	return n
}

func anyOf(permits ...permit) needs { return needs{permits} }

// stranger has logged in, and has no ACLs.
const stranger = "stranger"

// refusal is a principal that has to be denied, for lack of one of some permits.
type refusal struct {
	user  string
	lacks []permit
}

// enough returns a principal for each way to meet the needs, which has nothing more.
func (n needs) enough() (users []string, acls []kmsg.CreateACLsRequestCreation) {
	ways := [][]permit{nil}
	for _, alternatives := range n {
		var longer [][]permit
		for _, way := range ways {
			for _, p := range alternatives {
				longer = append(longer, append(slices.Clone(way), p))
			}
		}
		ways = longer
	}
	for _, way := range ways {
		user := fmt.Sprint("only ", way)
		users = append(users, user)
		for _, p := range way {
			acls = append(acls, p.allow(user))
		}
	}
	return users, acls
}

// lacking returns the stranger, and for each need a principal that may do everything else.
func (n needs) lacking() (refused []refusal, acls []kmsg.CreateACLsRequestCreation) {
	if len(n) > 0 {
		refused = append(refused, refusal{stranger, slices.Concat(n...)})
	}
	for _, alternatives := range n {
		user := fmt.Sprint("all but ", alternatives)
		refused, acls = append(refused, refusal{user, alternatives}), append(acls, allowEverything(user)...)
		for _, p := range alternatives {
			if acls = append(acls, p.deny(user)); p == onTopic(opWrite) { // of any topic, for a producer id
				acls = append(acls, permit{p.kind, "*", p.op}.deny(user))
			}
		}
	}
	return refused, acls
}

func allowEverything(user string) []kmsg.CreateACLsRequestCreation {
	acls := []kmsg.CreateACLsRequestCreation{onCluster(opAll).allow(user)}
	for _, kind := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId} {
		acls = append(acls, permit{kind, "*", opAll}.allow(user))
	}
	return acls
}

// provide creates the ACLs of all principals of some needs.
func (s *secured) provide(t *testing.T, all []needs) {
	var acls []kmsg.CreateACLsRequestCreation
	for _, n := range all {
		_, allowed := n.enough()
		_, denied := n.lacking()
		acls = slices.Concat(acls, allowed, denied)
	}
	s.createACLs(t, acls...)
}

// subject is what a request of a table is about.
type subject struct {
	topic   string
	topicID [16]byte
	group   string
}

// consumes says what an allowed request uses up, so that the next one needs another.
type consumes int

const (
	aTopic consumes = iota + 1
	aTopicName
	aGroup
	aGroupName
)

// newSubject returns a topic with a record, and a group with an offset in it.
func (s *secured) newSubject(t *testing.T) subject {
	of := subject{topic: s.unique(ordersTopic), group: s.unique(readersGroup)}
	of.topicID = s.createTopic(t, of.topic)
	s.append(t, of.topic, "kept")
	s.commit(t, of.group, of.topic)
	return of
}

// renewed replaces what a request consumes.
func (s *secured) renewed(t *testing.T, of subject, c consumes) subject {
	switch c {
	case aTopic:
		of.topic = s.unique(ordersTopic)
		of.topicID = s.createTopic(t, of.topic)
	case aTopicName:
		of.topic, of.topicID = s.unique(ordersTopic), [16]byte{}
	case aGroup:
		of.group = s.unique(readersGroup)
		s.administer(t, commitOf(of.group, of.topic, 0))
	case aGroupName:
		of.group = s.unique(readersGroup)
	}
	return of
}

// deniedTargets returns what a request that has to be denied is made about, and a subject with
// names of the same lengths that does not exist.
func (s *secured) deniedTargets(t *testing.T, of subject, c consumes) (target, absent subject) {
	if c == aTopicName || c == aGroupName {
		of = s.renewed(t, of, c)
	}
	return of, subject{topic: s.unique(ordersTopic), topicID: [16]byte{1}, group: s.unique(readersGroup)}
}

// unchangedBy requires that run changes nothing that a client could change: in etcd, in the
// subject's partition or group, or in the nodes.
func (s *secured) unchangedBy(t *testing.T, of subject, run func()) {
	etcd := s.Etcd.Client(t)
	look := func() (facts []string) {
		stored, err := etcd.Get(t.Context(), "/raftsman/test/", clientv3.WithPrefix())
		mustSucceed(t, err)
		for _, kv := range stored.Kvs {
			key := strings.TrimPrefix(string(kv.Key), "/raftsman/test/")
			kind, _, _ := strings.Cut(key, "/")
			if slices.Contains([]string{"topics", "acls", "users", "quotas", "ops", "config", "producer-ids"}, kind) {
				facts = append(facts, fmt.Sprintf("%s = %s", key, kv.Value))
			}
		}
		start := s.administer(t, offsetOf(of.topic, -2)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
		committed := s.administer(t, &kmsg.OffsetFetchRequest{Version: 7, Group: of.group})
		var groups []string
		testwait.True(t, "the existing groups to be listed", func() bool { // a list may be incomplete just after the start
			resp := s.ask(t, "admin", s.kafkaDoors[1], &kmsg.ListGroupsRequest{Version: 4}).(*kmsg.ListGroupsResponse)
			groups = namesOf(resp.Groups, func(g kmsg.ListGroupsResponseGroup) string { return g.Group })
			return slices.Contains(groups, readersGroup) && slices.Contains(groups, of.group)
		})
		return append(facts, fmt.Sprintf("offsets %d to %d", start, s.endOf(t, of.topic)), fmt.Sprintf("committed %x", committed.AppendTo(nil)),
			fmt.Sprint("groups ", groups), "log level "+s.level.String())
	}
	// A producer that is denied only its topic still reaches a coordinator, whose topic is then created.
	s.administer(t, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: transactionID})
	before := look()
	run()
	after := look()
	for _, fact := range slices.Concat(before, after) {
		if was := slices.Contains(before, fact); was != slices.Contains(after, fact) {
			t.Errorf("a denied request has changed something (before: %v): %s", was, fact)
		}
	}
}
