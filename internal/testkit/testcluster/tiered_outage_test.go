package testcluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestTieredStoreFaults: readers of history get a retriable error and keep their position, and
// producers and readers of local records continue.
func TestTieredStoreFaults(t *testing.T) {
	t.Parallel()
	for name, faults := range map[string]faulty.Faults{
		"hang": {Hang: true}, "down": {Down: true}, "truncate": {Truncate: true}, "flip": {Flip: true, Suffix: ".log"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startTiered(t, 3)
			s.createTiered("t", 1)
			s.writeCold("t", 3)
			s.Cluster.inSync(t, "t", 3)
			s.write("t", 1)
			for id := range int32(3) { // and so the eviction before that record
				s.awaitApplied(id+1, "t")
			}
			s.store.Set(faults)
			history := s.consumerAt("t", 1, kgo.FetchMaxWait(200*time.Millisecond))

			_, err := s.recordService(1).Fetch(t.Context(), connect.NewRequest(&v1.FetchRequest{Topic: "t"}))
			if connect.CodeOf(err) != connect.CodeUnavailable || !strings.Contains(strings.ToLower(err.Error()), "storage") {
				t.Errorf("Fetch over HTTP: %v", err)
			}
			for range 3 {
				s.write("t", segmentRecords)
				last := s.written["t"][0] - 1 // in the active segment
				tail := s.consumerAt("t", last)
				s.wantPolled("t", last, tail)
				tail.Close()
				resp, err := s.recordService(1).Fetch(t.Context(), connect.NewRequest(&v1.FetchRequest{Topic: "t", Position: positionAt(last), MaxWait: durationpb.New(20 * time.Second)}))
				if mustSucceed(t, err); len(resp.Msg.Records) != 1 {
					t.Errorf("the newest record over HTTP: %v", resp.Msg)
				}
			}
			testwait.True(t, "KAFKA_STORAGE_ERROR", func() bool {
				p := fetchAt(t, s.client, detail(t, s.admin, "t").Leader, "t", 0)
				if len(p.RecordBatches) > 0 || p.ErrorCode == kerr.OffsetOutOfRange.Code {
					t.Fatalf("%d bytes and error %d from a broken store", len(p.RecordBatches), p.ErrorCode)
				}
				return p.ErrorCode == kerr.KafkaStorageError.Code
			})
			testwait.True(t, "a search by time to fail", func() bool {
				listed, _ := kadm.NewClient(s.Client(kgo.RequestRetries(0))).ListOffsetsAfterMilli(t.Context(), 1, "t")
				return errors.Is(listed.Error(), kerr.KafkaStorageError)
			})
			if faults.Down {
				resp, err := s.recordService(1).ListOffsets(t.Context(), connect.NewRequest(&v1.ListOffsetsRequest{Topic: "t", Time: timestamppb.New(time.Unix(1, 0))}))
				if err == nil && resp.Msg.Partitions[0].Error == "" {
					t.Errorf("a search over HTTP hides the outage: %v", resp.Msg)
				}
			}
			s.store.Heal()
			s.wantPolled("t", 1, history)
			s.writeCold("t", 0)
		})
	}
}

func TestTieredStreamCommitsUpToACorruptObject(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 1)
	s.createTiered("t", 1)
	s.writeCold("t", 3)
	flipBit(t, s.objects("t", ".log")[1], 200, 0)
	var req v1.ConsumeRequest
	mustSucceed(t, protojson.Unmarshal([]byte(`{"topic":"t","untilEnd":true,"position":{"group":{"group":"g","autoCommit":true}}}`), &req))
	stream, err := s.recordService(1).Consume(t.Context(), connect.NewRequest(&req))
	mustSucceed(t, err)
	defer stream.Close()
	var received int64
	for stream.Receive() {
		received += int64(len(stream.Msg().Records))
	}
	offsets, err := s.admin.FetchOffsets(t.Context(), "g")
	mustSucceed(t, err)
	if got := offsets["t"][0].At; received == 0 || got != received || connect.CodeOf(stream.Err()) != connect.CodeUnavailable {
		t.Errorf("received %d records, committed %d, and ended with %v", received, got, stream.Err())
	}
}
