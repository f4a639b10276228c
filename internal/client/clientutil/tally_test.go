package clientutil

import (
	"errors"
	"io"
	"testing"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTally(t *testing.T) {
	lists := func(partitions int32, listed ...int32) func(*Tally) {
		return func(t *Tally) { t.add(0, tagged.Coverage{Partitions: partitions, Listed: listed}, true) }
	}
	untold := func(t *Tally) { t.AddGroups(new(kmsg.ListGroupsResponse)) }
	loading := func(t *Tally) {
		t.AddTransactions(&kmsg.ListTransactionsResponse{ErrorCode: kerr.CoordinatorLoadInProgress.Code})
	}
	down := func(t *Tally) { t.Fail(io.EOF) }
	f := func(want error, nodes ...func(*Tally)) {
		t.Helper()
		var tally Tally
		for _, node := range nodes {
			node(&tally)
		}
		if err := tally.Err(); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	f(nil, lists(3, 0, 2), lists(3, 1))
	f(nil, lists(3, 0, 2), lists(3, 1), down) // its partitions have failed over
	f(nil, lists(0), lists(0))                // no group has ever existed
	f(nil, lists(3, 0), untold)
	f(kerr.CoordinatorNotAvailable, lists(3))
	f(kerr.CoordinatorNotAvailable, lists(3, 0, 1), lists(3, 1))
	f(kerr.CoordinatorNotAvailable, lists(0), lists(3, 0, 1))
	f(kerr.CoordinatorNotAvailable)
	f(kerr.CoordinatorLoadInProgress, lists(3, 0), loading)
	f(io.EOF, lists(3, 0, 1), down)
	f(io.EOF, untold, down)
}

func FuzzTally(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 0, 0, 0, 0})
	f.Add([]byte{0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, encoded []byte) {
		var response kmsg.ListGroupsResponse
		response.UnknownTags.Set(10006, encoded)
		var tally Tally
		tally.AddGroups(&response)
		if tally.Err() == nil && int(tally.partitions) > len(encoded)/4 {
			t.Errorf("%x covers %d partitions", encoded, tally.partitions)
		}
	})
}
