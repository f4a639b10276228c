package copier_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

// sourceLog is the only partition of a broker. Tests change it in ways that take a real cluster a disaster.
type sourceLog struct {
	clusterID   string
	topicID     [16]byte // zero if the topic is deleted
	config      map[string]string
	epoch       int32
	start, end  int64
	unsettled   int64 // how far the high watermark is below the end
	batches     []record.Batch
	withheld    bool  // fetches get no records
	crowded     bool  // the same, and probes are throttled: the partition waits for its turn
	servedBelow int64 // fetches below this offset are not crowded out
	localStart  int64
	listError   int16 // the error code of ListOffsets
	epochError  int16 // the error code of OffsetForLeaderEpoch
	fetchError  int16
	connection  int // raising it breaks all connections
	fetches     int
	immediate   int           // fetches that ask not to wait
	redirects   bool          // only fetches that look like those for a follower get records
	quota       int           // bytes per second, or 0
	sent        map[int64]int // bytes, by Unix second
}

// add appends one batch.
func (l *sourceLog) add(values ...string) record.Batch {
	var builder record.Builder
	for _, v := range values {
		builder.Add(1, []byte("key"), []byte(v))
	}
	b := builder.Batch()
	b.SetBaseOffset(l.end)
	b.SetLeaderEpoch(l.epoch)
	l.batches, l.end = append(l.batches, b), b.LastOffset()+1
	return b
}

func (l *sourceLog) truncate(end int64) {
	l.batches, l.end = slices.DeleteFunc(l.batches, func(b record.Batch) bool { return b.BaseOffset() >= end }), end
}

// broker responds as Kafka does to the requests that read. Any other request fails the test.
type broker struct {
	t     *testing.T
	topic string
	addr  string
	mu    sync.Mutex
	log   sourceLog
}

func startBroker(t *testing.T, topic string) *broker {
	b := &broker{t: t, topic: topic, log: sourceLog{clusterID: "source", topicID: [16]byte{1}, epoch: 3}}
	b.addr = testkafka.Listen(t, b.connect)
	return b
}

func (b *broker) change(do func(*sourceLog)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	do(&b.log)
}

func (b *broker) connect() testkafka.Handler {
	generation := 0
	b.change(func(l *sourceLog) { generation = l.connection })
	return func(req kmsg.Request, resp kmsg.Response) (intact bool) {
		if req.Key() == kmsg.Fetch.Int16() {
			time.Sleep(50 * time.Millisecond) // a short poll
		}
		b.change(func(l *sourceLog) { b.respond(req, resp); intact = l.connection == generation })
		return intact
	}
}

func (b *broker) respond(request kmsg.Request, response kmsg.Response) {
	l := &b.log
	switch resp := response.(type) {
	case *kmsg.ApiVersionsResponse:
		resp.ApiKeys = resp.ApiKeys[:60] // no share groups
	case *kmsg.MetadataResponse:
		b.describe(request.(*kmsg.MetadataRequest), resp)
	case *kmsg.DescribeConfigsResponse:
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: b.topic}}
		for name, value := range l.config {
			resp.Resources[0].Configs = append(resp.Resources[0].Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value})
		}
	case *kmsg.ListOffsetsResponse:
		offset := map[int64]int64{-1: l.end - l.unsettled, -2: l.start, -4: l.localStart}[request.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp]
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: b.topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset, ErrorCode: l.listError}}}}
	case *kmsg.OffsetForLeaderEpochResponse:
		end := l.epochEnd(request.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Partitions[0].LeaderEpoch)
		resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: b.topic, Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{end}}}
	case *kmsg.FetchResponse:
		if request.(*kmsg.FetchRequest).MinBytes == 0 {
			l.immediate++
		}
		if l.crowded && request.(*kmsg.FetchRequest).MaxBytes == 1 {
			resp.ThrottleMillis = 1
			break
		}
		for _, t := range request.(*kmsg.FetchRequest).Topics {
			resp.Topics = []kmsg.FetchResponseTopic{{TopicID: t.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{l.read(t.TopicID, t.Partitions[len(t.Partitions)-1])}}}
			if req, p := request.(*kmsg.FetchRequest), &resp.Topics[0].Partitions[0]; l.redirects && (req.SessionEpoch >= 0 || req.MaxBytes == 1) {
				p.RecordBatches, p.PreferredReadReplica = nil, 0
			} else if l.quota > 0 {
				l.throttle(resp, len(p.RecordBatches))
			}
		}
	case *kmsg.ListGroupsResponse, *kmsg.DescribeLogDirsResponse:
	case *kmsg.DescribeACLsResponse, *kmsg.DescribeUserSCRAMCredentialsResponse, *kmsg.DescribeClientQuotasResponse: // for the census
	default:
		b.t.Errorf("the mirror sent %s to its source", kmsg.NameForKey(request.Key()))
	}
}

// throttle discards a response that exceeds the quota of the last ten seconds.
func (l *sourceLog) throttle(resp *kmsg.FetchResponse, bytes int) {
	now, excess := time.Now().Unix(), bytes-10*l.quota
	for age := range int64(10) {
		excess += l.sent[now-age]
	}
	if excess > 0 {
		resp.Topics, resp.ThrottleMillis = nil, int32(1+min(excess, 10*l.quota)*1000/l.quota)
	} else {
		l.sent[now] += bytes
	}
}

func (b *broker) describe(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	if req.AllowAutoTopicCreation {
		b.t.Error("the mirror lets its source create topics")
	}
	resp.ClusterID = new(b.log.clusterID)
	if b.log.topicID != [16]byte{} {
		partitions := []kmsg.MetadataResponseTopicPartition{{LeaderEpoch: b.log.epoch, Replicas: []int32{0}, ISR: []int32{0}}}
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: &b.topic, TopicID: b.log.topicID, Partitions: partitions}}
	} else if len(req.Topics) > 0 {
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: &b.topic, ErrorCode: kerr.UnknownTopicOrPartition.Code}}
	}
}

func (l *sourceLog) epochEnd(epoch int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	found := kmsg.OffsetForLeaderEpochResponseTopicPartition{LeaderEpoch: epoch, EndOffset: l.end, ErrorCode: l.epochError}
	for _, b := range l.batches {
		if b.LeaderEpoch() > epoch {
			found.EndOffset = b.BaseOffset()
			break
		}
		found.LeaderEpoch = b.LeaderEpoch()
	}
	return found
}

func (l *sourceLog) read(topicID [16]byte, req kmsg.FetchRequestTopicPartition) kmsg.FetchResponseTopicPartition {
	p := kmsg.FetchResponseTopicPartition{HighWatermark: l.end - l.unsettled, LogStartOffset: l.start, PreferredReadReplica: -1}
	switch l.fetches++; {
	case topicID != l.topicID:
		p.ErrorCode = kerr.UnknownTopicID.Code
	case req.CurrentLeaderEpoch >= 0 && req.CurrentLeaderEpoch != l.epoch:
		p.ErrorCode = kerr.FencedLeaderEpoch.Code
	case l.fetchError != 0:
		p.ErrorCode = l.fetchError
	case req.FetchOffset < l.start || req.FetchOffset > l.end:
		p.ErrorCode = kerr.OffsetOutOfRange.Code
	case !l.withheld && (!l.crowded || req.FetchOffset < l.servedBelow):
		limit := int(req.PartitionMaxBytes)
		for _, b := range l.batches {
			if b.LastOffset() >= req.FetchOffset && b.LastOffset() < p.HighWatermark {
				if p.RecordBatches = append(p.RecordBatches, b...); len(p.RecordBatches) == len(b) {
					limit = max(limit, len(b))
				}
			}
		}
		p.RecordBatches = p.RecordBatches[:min(len(p.RecordBatches), limit)]
	}
	return p
}
