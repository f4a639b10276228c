package mirror_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

const prefix = "/raftsman/test/"

// A site is a cluster with its clients.
type site struct {
	*testcluster.Cluster
	t     *testing.T
	etcd  *clientv3.Client
	admin *kadm.Client
	asked int32 // the node that gets HTTP requests
}

func startSite(t *testing.T, nodes int, tune func(*node.Config)) *site {
	c := testcluster.Start(t, nodes, tune)
	return &site{c, t, c.Etcd.Client(t), kadm.NewClient(c.Client()), 1}
}

func (s *site) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// create makes topics with one partition and one record.
func (s *site) create(topics ...string) {
	s.t.Helper()
	for _, topic := range topics {
		s.must(s.admin.CreateTopic(s.t.Context(), 1, 1, nil, topic))
		s.write(topic, 0, 0)
	}
}

func (s *site) produce(topic string, partition int32) (*kgo.Record, error) {
	client := s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	return client.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Partition: partition, Key: []byte("k"), Value: []byte("v")}).First()
}

// write expects a new record to get an offset.
func (s *site) write(topic string, partition int32, offset int64) {
	s.t.Helper()
	if r, err := s.produce(topic, partition); err != nil || r.Offset != offset {
		s.t.Fatalf("%s/%d: offset %d, want %d: %v", topic, partition, r.Offset, offset, err)
	}
}

func (s *site) alter(topic, name, value string) error {
	s.t.Helper()
	resp, err := s.admin.AlterTopicConfigs(s.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	if s.must(resp, err); resp[0].Err != nil {
		return fmt.Errorf("%w: %s", resp[0].Err, resp[0].ErrMessage)
	}
	return nil
}

func (s *site) put(key, value string) {
	s.t.Helper()
	s.must(s.etcd.Put(s.t.Context(), prefix+key, value))
}

// get returns "absent" for a missing key.
func (s *site) get(key string, opts ...clientv3.OpOption) string {
	s.t.Helper()
	resp, err := s.etcd.Get(s.t.Context(), prefix+key, opts...)
	if s.must(resp, err); len(resp.Kvs) == 0 {
		return "absent"
	}
	return string(resp.Kvs[0].Value)
}

// mirror copies the topics whose names begin with the mirror's.
func (s *site) mirror(name string, from *site) {
	s.t.Helper()
	s.put("mirrors/"+name, fmt.Sprintf(`{"from":%q,"topics":"%s*"}`, from.Brokers()[0], name))
}

func (s *site) request(method, path, body string) string {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.Member(s.asked).Node.HTTPAddr()+path, strings.NewReader(body))
	s.must(req, err)
	req.Close = true
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	s.must(resp, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	s.must(text, err)
	if compact, err := cluster.Encode(json.RawMessage(text)); err == nil {
		text = compact
	}
	return string(text)
}

// post expects the response to a change of a mirror to contain a text.
func (s *site) post(path, body, want string) {
	s.t.Helper()
	s.must(nil, contains(s.request(http.MethodPost, "/mirrors/"+path, body), want))
}

// status waits until a mirror's status contains all texts.
func (s *site) status(name string, want ...string) {
	s.t.Helper()
	testwait.For(s.t, "the status", func() error {
		return contains(s.request(http.MethodGet, "/mirrors/"+name+"?partitions=true", ""), want...)
	})
}

// key waits until a key's value contains all texts.
func (s *site) key(key string, want ...string) {
	s.t.Helper()
	testwait.For(s.t, key, func() error { return contains(s.get(key), want...) })
}

func contains(got any, want ...string) error {
	for _, text := range want {
		if !strings.Contains(fmt.Sprint(got), text) {
			return fmt.Errorf("%s is not in %v", text, got)
		}
	}
	return nil
}

// synced is the status of a mirror without lag.
func synced(partitions, offsets int) string {
	return fmt.Sprintf(`"state":"running","partition_states":{"copying":%d},"copied":%d,"lag":0,`, partitions, offsets)
}

// promoted is the status of a mirror whose partitions are all writable.
func promoted(partitions int) string {
	return fmt.Sprintf(`"state":"promoted","partition_states":{"promoted":%d}`, partitions)
}
