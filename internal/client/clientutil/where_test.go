package clientutil

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestPlaceClampsOffsets(t *testing.T) {
	limits := Limits{Starts: kadm.ListedOffsets{"t": {0: {Offset: 2}}}, Ends: kadm.ListedOffsets{"t": {0: {Offset: 4}}}}
	for offset, want := range map[int64]int64{1: 2, 3: 3, 5: 4} {
		if got, err := limits.Place(Where{Kind: ToOffset, Offset: offset}, "t", 0); err != nil || got != want {
			t.Errorf("offset %d: got %d, %v, want %d", offset, got, err, want)
		}
	}
}
