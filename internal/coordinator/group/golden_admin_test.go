package group_test

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/model/share"
)

// adminRequest returns a request of a tool, a producer or a mirror. Those that would create a group
// mostly wait until the clients have had their turn.
func (w *world) adminRequest() kmsg.Request {
	name := pick(w, w.groups...)
	if w.oneIn(4 * w.oddRequests) {
		name = pick(w, "", "missing", longName, largeName[:300])
	}
	names := []string{name}
	choices := 22
	if w.serial < 25 && !w.oneIn(5) {
		choices = 14
	}
	switch w.r.IntN(choices) {
	case 0:
		return &kmsg.DescribeGroupsRequest{Version: pick[int16](w, 5, 6), Groups: names}
	case 1:
		return &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: names}
	case 2:
		return &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: names}
	case 3:
		return &kmsg.ListGroupsRequest{Version: 5, StatesFilter: pick(w, nil, nil, []string{"stable"}), TypesFilter: pick(w, nil, nil, []string{"Consumer", "share"})}
	case 4, 5:
		return &kmsg.DeleteGroupsRequest{Version: 3, Groups: names}
	case 6:
		partitions := []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}, {Partition: w.r.Int32N(2)}}
		return &kmsg.OffsetDeleteRequest{Group: name, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: pick(w, topicNames...), Partitions: partitions}}}
	case 7:
		return w.fetch(name, "", -1)
	case 8:
		return w.removeMembers(name)
	case 9:
		return w.shareOffsets(name, kmsg.DescribeShareGroupOffsets)
	case 10:
		return w.shareOffsets(name, kmsg.DeleteShareGroupOffsets)
	case 11:
		return w.redrive(name)
	case 12, 13:
		if w.oneIn(3) {
			seal := group.Seal{Mirror: pick(w, "m", "m", "n"), Epoch: 1, Revision: int64(w.serial - w.r.IntN(60)), Topics: []string{pick(w, topicNames...)}}
			return &group.SealRequest{Seal: seal}
		}
		return &kmsg.DescribeGroupsRequest{Version: 6, Groups: names}
	case 14, 15:
		return w.commit(name, "", nil, -1)
	case 16:
		return w.shareOffsets(name, kmsg.AlterShareGroupOffsets)
	}
	return w.mirrorCommit(name)
}

func (w *world) removeMembers(name string) kmsg.Request {
	req := &kmsg.LeaveGroupRequest{Version: 5, Group: name}
	for range 1 + w.r.IntN(2) {
		c := pick(w, w.clients...)
		req.Members = append(req.Members, kmsg.LeaveGroupRequestMember{MemberID: pick(w, "", c.id), InstanceID: c.instance})
	}
	return req
}

func (w *world) commitTopics() (topics []kmsg.OffsetCommitRequestTopic) {
	for _, name := range pick(w, []string{"a"}, []string{"a"}, []string{"a", "b"}, []string{"c"}) {
		t := w.topic(name)
		topic := kmsg.OffsetCommitRequestTopic{Topic: name, TopicID: t.ID}
		for index := range 1 + w.r.Int32N(min(t.Partitions, 2)) {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: index, Offset: w.r.Int64N(5) - 1, Timestamp: -1,
				LeaderEpoch: pick[int32](w, -1, 3, group.KeepOrigin), Metadata: pick(w, nil, nil, new("m")),
			})
		}
		topics = append(topics, topic)
	}
	if w.oneIn(w.oddRequests) {
		topics[0].Partitions[0].Metadata = new(strings.Repeat("é", pick(w, 200, 400, 600)))
	}
	return topics
}

func (w *world) commit(name, member string, instance *string, epoch int32) kmsg.Request {
	req := &kmsg.OffsetCommitRequest{
		Version: pick[int16](w, 1, 3, 8, 9, 9, 9, 10), Group: name, MemberID: member, InstanceID: instance, Generation: epoch,
		RetentionTimeMillis: pick[int64](w, -1, 30_000), Topics: w.commitTopics(),
	}
	first := &req.Topics[0]
	first.Partitions[0].Timestamp = pick(w, -1, w.now.Add(time.Minute).UnixMilli())
	if req.Version < 10 && w.oneIn(2) {
		first.TopicID = [16]byte{}
	}
	if w.oneIn(10 * w.oddRequests) {
		first.Topic = longName
	}
	if w.oneIn(4) {
		return group.TxnCommit{OffsetCommitRequest: req, Transaction: group.Transaction{ProducerID: pick[int64](w, 1, 2)}}
	}
	return req
}

func (w *world) fetch(name, member string, epoch int32) kmsg.Request {
	req := &kmsg.OffsetFetchRequest{Version: pick[int16](w, 1, 7, 9, 9, 10), Group: name, RequireStable: w.oneIn(2)}
	asked := kmsg.OffsetFetchRequestGroup{Group: name, MemberID: &member, MemberEpoch: epoch}
	if w.oneIn(2) {
		partitions := []int32{0, w.r.Int32N(2)}
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "a", Partitions: partitions}}
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "a", TopicID: w.topic("a").ID, Partitions: partitions}}
	}
	req.Groups = append(req.Groups, asked)
	return req
}

func (w *world) mirrorCommit(name string) kmsg.Request {
	req := group.MirrorCommit{
		OffsetCommitRequest: &kmsg.OffsetCommitRequest{Version: 10, Group: name, Topics: w.commitTopics()},
		Share:               w.oneIn(2), Mark: !w.oneIn(3), Claim: w.oneIn(3), Remove: w.oneIn(5),
	}
	expects := w.oneIn(2)
	copiesFinished := req.Share && w.oneIn(2)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if expects {
				req.Expected = append(req.Expected, w.r.Int64N(5)-1)
			}
			if copiesFinished {
				req.Finished = append(req.Finished, pick(w, "", share.Below(max(p.Offset, 0)), share.Below(5)))
				req.Reopens = append(req.Reopens, w.oneIn(2))
			}
		}
	}
	return req
}

func (w *world) shareOffsets(name string, key kmsg.Key) group.ShareOffsets {
	req := group.ShareOffsets{Request: key.Request(), Group: name}
	t := w.topic(pick(w, "a", "a", "b", "c"))
	for index := range 1 + w.r.Int32N(t.Partitions) {
		req.Partitions = append(req.Partitions, group.SharePartition{Topic: t.Name, TopicID: t.ID, Index: index, Start: w.r.Int64N(4)})
	}
	if key == kmsg.DescribeShareGroupOffsets {
		req.All = w.oneIn(2)
		req.Report = w.oneIn(2)
		req.AsksFinished = w.oneIn(2)
	}
	return req
}

func (w *world) redrive(name string) kmsg.Request {
	req := w.shareOffsets(name, kmsg.AlterShareGroupOffsets)
	req.Partitions = req.Partitions[:1]
	req.Partitions[0].Op = share.Redrive
	return req
}
