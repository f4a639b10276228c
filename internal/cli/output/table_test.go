package output

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestLayoutIsTabwriters where there is room: scripts have read its tables.
func TestLayoutIsTabwriters(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.For(t), 4))
	for range 500 {
		var in strings.Builder
		for range rnd.IntN(8) {
			for k := range rnd.IntN(5) {
				if k > 0 {
					in.WriteString("\t")
				}
				in.WriteString(strings.Repeat("ü", rnd.IntN(6)))
			}
			in.WriteString("\n")
		}
		var want bytes.Buffer
		w := tabwriter.NewWriter(&want, 0, 8, columnGap, ' ', 0)
		fmt.Fprint(w, in.String())
		w.Flush()
		var trimmed strings.Builder
		for line := range strings.Lines(want.String()) {
			trimmed.WriteString(strings.TrimRight(line, " \n") + "\n")
		}
		if got := (screen{}).layout(in.String()); got != trimmed.String() {
			t.Fatalf("of %q: got\n%s\nwant\n%s", in.String(), got, trimmed.String())
		}
	}
}

// TestCellsAreHarmless: what a client calls itself neither moves the cursor nor
// makes a column.
func TestCellsAreHarmless(t *testing.T) {
	var in bytes.Buffer
	Cells(&in, "a\tb", "\x1b[2Jc\n", Bad("\x1b]0;x\a"))
	if got, want := in.String(), `a\x09b`+"\t"+`\x1b[2Jc\x0a`+"\t\x1b[31m"+`\x1b]0;x\x07`+"\x1b[0m\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
