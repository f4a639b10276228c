package tagged

import (
	"encoding/hex"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// A golden is what releases have sent in a field.
type golden struct {
	place   place
	encoded []byte
	check   func(*testing.T)
	reread  func(*testing.T, []byte) // decodes any bytes, and checks that the value survives another trip
}

// goldens lists each field with its number, and a value with its bytes.
var goldens = []golden{
	flagged(WantTiers, 10000),
	holding(Tiers, 10000, PartitionTiers{1, 2, TierSizes{3, 4, 5, 6}},
		fromHex("0000000000000001 0000000000000002 0000000000000003 0000000000000004 0000000000000005 0000000000000006")),
	holding(ReadOnly, 10001, "why", "why"),
	flagged(WantOrigin, 10002),
	holding(Origin, 10002, []byte("{}"), "{}"),

	flagged(WantContact, 10000),
	holding(Contact, 10000, 2, "\x02"),
	flagged(WantHiddenTopics, 10015),
	flagged(HiddenTopics, 10015),

	holding(WantProgress, 10000, nil, ""),
	holding(WantProgress, 10000, new("billing"), "=billing"),
	holding(WantProgress, 10000, new(""), "="),
	holding(Progress, 10000, []progress.Topic{{Name: "t"}},
		`[{"topic":"t","verdict":"","lag_seconds":0}]`),
	flagged(WantGroupCoverage, 10006),
	holding(GroupCoverage, 10006, Coverage{Partitions: 3, Listed: []int32{0, 2}}, fromHex("00000003 00000000 00000002")),
	flagged(WantHiddenGroups, 10015),
	flagged(HiddenGroups, 10015),

	holding(HTTPAddress, 0x7261, "node:8080", "node:8080"),
	holding(ClientHost, 0x7262, netip.MustParseAddr("192.0.2.7"), "192.0.2.7"),

	holding(PreviewDeletion, 10005, "orders", "orders"),
	flagged(WantTrimMessage, 10005),
	holding(TrimMessage, 10005, "protected", "protected"),

	holding(DescribedAuthor, 10003, "User:ann", "User:ann"),
	flagged(WantFactor, 10004),
	holding(Factor, 10004, 3, fromHex("0003")),
	flagged(ProvisionalFactor, 10014),
	flagged(WantMirror, 10005),
	holding(Mirror, 10005, MirrorHold{Mirror: "m", Settings: []string{"retention.ms"}}, `{"mirror":"m","settings":["retention.ms"]}`),

	holding(KeptAuthor, 10003, "User:ann", "User:ann"),
	holding(WantVerdict, 10006, true, "\x01"),
	holding(WantVerdict, 10006, false, "\x00"),
	holding(Verdict, 10006, []byte("{}"), "{}"),

	flagged(WantStanding, 10000),
	holding(Standing, 10000, &auth.Standing{Principal: "User:ann", Super: true},
		`{"principal":"User:ann","host":"","entry":"","super":true}`),

	// Package txn has the golden bytes of these four values.
	holding(CommitHold, 10000, []byte{1}, "\x01"),
	holding(Quiets, 10000, []byte{1}, "\x01"),
	holding(CompactionHold, 10001, []byte{1}, "\x01"),
	holding(Leaderships, 10001, []byte{1}, "\x01"),
	flagged(WantTransactionCoverage, 10006),
	holding(TransactionCoverage, 10006, Coverage{Listed: []int32{}}, fromHex("00000000")),

	flagged(WantShareReport, 10001),
	holding(ShareReport, 10001, &share.Report{Dropped: new(int64(7))},
		`{"in_flight":0,"waiting":0,"oldest_age_ms":null,"dropped":7,"removed":0,"redrivable":null}`),
	flagged(WantFinished, 10003),
	holding(Finished, 10003, share.Finished("set"), "set"),
	flagged(Reopens, 10013),

	holding(RedriveRequest, 10002, Redrive{Topic: "jobs", Partition: 1, Change: []byte{1}}, `{"topic":"jobs","partition":1,"change":"AQ=="}`),
	holding(RedriveState, 10002, nil, "null"),
	holding(RestoredFinished, 10003, share.Finished("set"), "set"),
}

func fromHex(text string) string {
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		panic(err)
	}
	return string(b)
}

func wantOnly(t *testing.T, tags *kmsg.Tags, number uint32, encoded string) {
	t.Helper()
	got := make(map[uint32]string)
	tags.Each(func(n uint32, b []byte) { got[n] = string(b) })
	if want := map[uint32]string{number: encoded}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func flagged[M any](f Flag[M], number uint32) golden {
	return golden{
		place: place{reflect.TypeFor[M](), number},
		check: func(t *testing.T) {
			var m M
			before := f.In(&m)
			f.Mark(&m)
			if before || !f.In(&m) {
				t.Error("In does not follow Mark")
			}
			wantOnly(t, f.tags(&m), number, "")
		},
		reread: func(*testing.T, []byte) {},
	}
}

func holding[M, V any](f Field[M, V], number uint32, value V, encoded string) golden {
	return golden{
		place:   place{reflect.TypeFor[M](), number},
		encoded: []byte(encoded),
		check: func(t *testing.T) {
			var m M
			if _, ok := f.Get(&m); ok {
				t.Error("an empty message has the field")
			}
			f.Set(&m, value)
			wantOnly(t, f.tags(&m), number, encoded)
			if got, ok := f.Get(&m); !ok || !reflect.DeepEqual(got, value) {
				t.Errorf("decoded %+v, %t", got, ok)
			}
		},
		reread: func(t *testing.T, b []byte) {
			first, ok := f.codec.decode(b)
			if !ok {
				return
			}
			canonical := f.codec.encode(first)
			second, ok := f.codec.decode(canonical)
			if ok && !slices.Equal(f.codec.encode(second), canonical) {
				t.Errorf("%x was %+v, and then %+v", b, first, second)
			}
		},
	}
}

func TestGoldenBytes(t *testing.T) {
	for _, g := range goldens {
		t.Run(g.place.part.Name(), g.check)
	}
}

func TestEachFieldHasItsOwnPlaceAndGoldenBytes(t *testing.T) {
	for i, p := range declared {
		if slices.Contains(declared[:i], p) {
			t.Errorf("two fields of %s have the number %d", p.part.Name(), p.number)
		}
		if !slices.ContainsFunc(goldens, func(g golden) bool { return g.place == p }) {
			t.Errorf("field %d of %s has no golden bytes", p.number, p.part.Name())
		}
	}
}

func TestMalformedValuesAreMissing(t *testing.T) {
	var partition kmsg.ListOffsetsResponseTopicPartition
	for size, want := range map[int]bool{0: false, 47: false, 48: true, 56: true} {
		partition.UnknownTags.Set(10000, make([]byte, size))
		if _, ok := Tiers.Get(&partition); ok != want {
			t.Errorf("tiers of %d bytes: got %t", size, ok)
		}
	}
	var req kmsg.AlterShareGroupOffsetsRequest
	RedriveRequest.Set(&req, Redrive{Topic: strings.Repeat("t", 64<<10)})
	if got, ok := RedriveRequest.Get(&req); ok || got.Topic != "" || !RedriveRequest.In(&req) {
		t.Error("an oversized redrive was decoded, or not noticed")
	}
}

func FuzzFields(f *testing.F) {
	for _, g := range goldens {
		f.Add(g.encoded)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		for _, g := range goldens {
			g.reread(t, encoded)
		}
	})
}
