package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/schema"
)

// maxCompared bounds the table of a comparison. Beyond it, all lines between the first and the last change are marked.
const maxCompared = 4 << 20

// Changes returns the lines of two schemas and their references. Each begins with "- " if only from has it,
// with "+ " if only to has it, and otherwise with two spaces.
func Changes(from, to Schema) (marked []string) {
	a, b := from.lines(), to.lines()
	mark := func(sign string, lines ...string) {
		for _, line := range lines {
			marked = append(marked, sign+" "+line)
		}
	}
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		mark(" ", a[0])
		a, b = a[1:], b[1:]
	}
	same := 0
	for same < min(len(a), len(b)) && a[len(a)-1-same] == b[len(b)-1-same] {
		same++
	}
	a, b, tail := a[:len(a)-same], b[:len(b)-same], a[len(a)-same:]
	i, j := 0, 0
	if len(a)*len(b) <= maxCompared {
		for common := commonLengths(a, b); i < len(a) && j < len(b); {
			switch {
			case a[i] == b[j]:
				mark(" ", a[i])
				i, j = i+1, j+1
			case common[i+1][j] >= common[i][j+1]:
				mark("-", a[i])
				i++
			default:
				mark("+", b[j])
				j++
			}
		}
	}
	mark("-", a[i:]...)
	mark("+", b[j:]...)
	mark(" ", tail...)
	return marked
}

// commonLengths returns, for each i and j, the length of the longest common subsequence of a[i:] and b[j:].
func commonLengths(a, b []string) [][]int32 {
	common := make([][]int32, len(a)+1)
	common[len(a)] = make([]int32, len(b)+1)
	for i := range slices.Backward(a) {
		common[i] = make([]int32, len(b)+1)
		for j := range slices.Backward(b) {
			if common[i][j] = max(common[i+1][j], common[i][j+1]); a[i] == b[j] {
				common[i][j] = common[i+1][j+1] + 1
			}
		}
	}
	return common
}

func (s Schema) lines() []string {
	text := strings.ReplaceAll(schema.Pretty(Formats[s.Type], s.Text), "\r\n", "\n")
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for _, ref := range s.References {
		lines = append(lines, fmt.Sprintf("// reference %s: %s", ref.Name, ref.target()))
	}
	return lines
}
