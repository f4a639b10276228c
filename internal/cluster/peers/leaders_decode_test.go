package peers

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// The fast decoder takes what nodes send, and agrees with encoding/json on all that it takes.
func FuzzDecodeLeaders(f *testing.F) {
	sent, err := leadersCodec.Encode(leaderMessage{From: 12, Leads: []leaderRecord{
		{subject{"6f1c", 0}, 3, true, []int32{1, 12}}, {subject{"6f1c", 70}, 3, true, []int32{1, 12}}, {subject: subject{"shard-7", 7}, Term: 1 << 63},
	}})
	expect.NoError(f, err)
	if _, ok := decodeAsEncoded(sent); !ok {
		f.Fatalf("%s takes the slow way", sent)
	}
	f.Add(sent)
	for _, record := range []string{
		`{"topic_id":"a","partition":01,"term":1,"leading":true}`, `{"topic_id":"a","partition":2147483648,"term":1,"leading":true}`,
		`{"topic_id":"\u0061","partition":1,"term":1,"leading":true}`, `{"topic_id":"a","partition":1,"term":1,"leading":true,"in_sync":[]}`,
		`{"topic_id":"a","partition":1,"term":1,"leading":true},`, ``,
	} {
		f.Add([]byte(`{"from":1,"leads":[` + record + `]}`))
	}
	f.Fuzz(func(t *testing.T, msg []byte) {
		var want leaderMessage
		wantErr := json.Unmarshal(msg, &want)
		if got, err := decodeLeaders(msg); (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v, %v", got, err, want, wantErr)
		}
	})
}
