package kafkacmd

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

func TestParseWhere(t *testing.T) {
	now, day := time.UnixMilli(100_900_000), time.Date(1970, 1, 2, 0, 0, 0, 0, time.Local)
	for _, tc := range []struct {
		text string
		want clientutil.Where
		bad  bool
	}{
		{"earliest", clientutil.Where{Kind: clientutil.ToEarliest}, false},
		{"latest", clientutil.Where{Kind: clientutil.ToLatest}, false},
		{"0", clientutil.Where{Kind: clientutil.ToOffset}, false},
		{"4200", clientutil.Where{Kind: clientutil.ToOffset, Offset: 4200}, false},
		{"1970-01-01T00:00:01.5Z", clientutil.Where{Kind: clientutil.ToTime, Millis: 1500}, false},
		{"1970-01-01T01:00:00+01:00", clientutil.Where{Kind: clientutil.ToTime}, false},
		{"", clientutil.Where{}, true},
		{"1969-12-31T23:59:59Z", clientutil.Where{}, true},
		{"2026-11-21", clientutil.Where{}, true},
		{"start", clientutil.Where{Kind: clientutil.ToEarliest}, false},
		{"end", clientutil.Where{Kind: clientutil.ToLatest}, false},
		{"-7", clientutil.Where{Kind: clientutil.ToTail, Offset: 7}, false},
		{"@1700000000000", clientutil.Where{Kind: clientutil.ToTime, Millis: 1700000000000}, false},
		{"@-15m", clientutil.Where{Kind: clientutil.ToTime, Millis: 100_000_000}, false},
		{"@+15m", clientutil.Where{Kind: clientutil.ToTime, Millis: 101_800_000}, false},
		{"@1970-01-02", clientutil.Where{Kind: clientutil.ToTime, Millis: day.UnixMilli()}, false},
		{"@1970-01-02T00:00", clientutil.Where{Kind: clientutil.ToTime, Millis: day.UnixMilli()}, false},
		{"@1970-01-01T00:00:01Z", clientutil.Where{Kind: clientutil.ToTime, Millis: 1000}, false},
		{"@-9999h", clientutil.Where{}, true},
		{"@", clientutil.Where{}, true},
		{"1.5", clientutil.Where{}, true},
		{"middle", clientutil.Where{}, true},
	} {
		if got, err := clientutil.ParseWhere("--to", tc.text, now); got != tc.want || (err != nil) != tc.bad {
			t.Errorf("%q: got %+v, %v", tc.text, got, err)
		}
	}
}

func TestParseChosen(t *testing.T) {
	got, err := parseChosen([]string{"a", "b:0,3", "b:1"})
	if err != nil || len(got) != 2 || got["a"] != nil || !slices.Equal(got["b"], []int32{0, 3, 1}) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"", ":1", "a:", "a:x", "a:-1", "a:99999999999"} {
		if _, err := parseChosen([]string{bad}); err == nil {
			t.Errorf("%q passes", bad)
		}
	}
}

func TestResetPlaces(t *testing.T) {
	listed := func(offsets ...int64) kadm.ListedOffsets {
		all := make(map[int32]kadm.ListedOffset)
		for p, o := range offsets {
			all[int32(p)] = kadm.ListedOffset{Topic: "t", Partition: int32(p), Offset: o}
		}
		return kadm.ListedOffsets{"t": all}
	}
	b := clientutil.Limits{Starts: listed(10, 0), Ends: listed(20, 0), Times: listed(15, -1)}
	for _, tc := range []struct {
		to        clientutil.Where
		partition int32
		want      int64
	}{
		{clientutil.Where{Kind: clientutil.ToEarliest}, 0, 10},
		{clientutil.Where{Kind: clientutil.ToLatest}, 0, 20},
		{clientutil.Where{Kind: clientutil.ToOffset, Offset: 12}, 0, 12},
		{clientutil.Where{Kind: clientutil.ToOffset, Offset: 5}, 0, 10},
		{clientutil.Where{Kind: clientutil.ToOffset, Offset: 50}, 0, 20},
		{clientutil.Where{Kind: clientutil.ToTail, Offset: 3}, 0, 17},
		{clientutil.Where{Kind: clientutil.ToTail, Offset: 30}, 0, 10},
		{clientutil.Where{Kind: clientutil.ToTime}, 0, 15},
		{clientutil.Where{Kind: clientutil.ToTime}, 1, 0}, // no record is that late
	} {
		if got, err := b.Place(tc.to, "t", tc.partition); err != nil || got != tc.want {
			t.Errorf("%+v of partition %d: got %d, %v; want %d", tc.to, tc.partition, got, err, tc.want)
		}
	}
	b.Ends["t"][0] = kadm.ListedOffset{Topic: "t", Err: kerr.LeaderNotAvailable}
	if _, err := b.Place(clientutil.Where{Kind: clientutil.ToLatest}, "t", 0); err == nil {
		t.Error("a partition without a leader has an end")
	}
	if _, err := b.Place(clientutil.Where{Kind: clientutil.ToLatest}, "t", 7); err == nil {
		t.Error("a partition that does not exist has an end")
	}
}

func TestGroupTable(t *testing.T) {
	number := func(n int64) *int64 { return &n }
	d := groupDescription{
		groupInfo: groupInfo{"g", "Stable", "consumer", 2, clientutil.Classic}, Protocol: "range",
		Members: []clientutil.Member{{ID: "m-1", Client: "c", Host: "10.0.0.9", Assigned: map[string][]int32{"b": {0}, "a": {0, 1}}}},
		Offsets: []clientutil.Position{
			{Topic: "a", Partition: 0, Committed: number(5), End: number(9), Lag: number(4), Member: "m-1"},
			{Topic: "a", Partition: 1, Member: "m-1"},
		},
	}
	var out bytes.Buffer
	if err := output.RenderTo(&out, d.table); err != nil {
		t.Fatal(err)
	}
	want := `group        g
state        Stable
protocol     classic/range
coordinator  2

MEMBER  INSTANCE  CLIENT-ID  HOST      ASSIGNED
m-1     -         c          10.0.0.9  a:0,1 b:0

TOPIC  PARTITION  COMMITTED  END  LAG  MEMBER
a      0          5          9    4    m-1
a      1          -          -    -    m-1
`
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}

func TestGroupWithMembersIsRefused(t *testing.T) {
	if err := refuseMembers(clientutil.Group{Name: "g", State: "Empty"}); err != nil {
		t.Error(err)
	}
	err := refuseMembers(clientutil.Group{Name: "g", Members: make([]clientutil.Member, 2)})
	if exitcode.Of(err) != exitcode.Refused {
		t.Errorf("got %v", err)
	}
}

func TestConsumerGroupTable(t *testing.T) {
	d := groupDescription{groupInfo: groupInfo{GroupType: clientutil.Consumer}, Members: []clientutil.Member{
		{ID: "m-1", Host: "h", Protocol: clientutil.Classic, Assigned: map[string][]int32{"a": {0}}},
		{ID: "m-2", Host: "h", Protocol: clientutil.Consumer, Target: map[string][]int32{"a": {1}}},
	}}
	var out bytes.Buffer
	if err := output.RenderTo(&out, d.memberTable); err != nil {
		t.Fatal(err)
	}
	want := `MEMBER  INSTANCE  CLIENT-ID  HOST  ASSIGNED  TARGET   PROTOCOL
m-1     -         -          h     a:0       reached  classic
m-2     -         -          h     -         a:1      consumer
`
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}
