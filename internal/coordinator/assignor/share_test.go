package assignor

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func TestShareIsBalancedAndSticky(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.For(t), 2))
	for range 200 {
		var last [][]int
		partitions := 1 + random.IntN(12)
		for range 60 {
			switch n := random.IntN(10); {
			case n < 6 || len(last) < 2:
				last = slices.Insert(last, random.IntN(len(last)+1), []int{})
			case n < 9:
				at := random.IntN(len(last))
				last = slices.Delete(last, at, at+1)
			default:
				partitions++
			}
			next, holders, copies := Share(partitions, last), make([]int, partitions), (len(last)+partitions-1)/partitions
			least := copies * partitions / len(last)
			for _, list := range next {
				if len(list) < least || len(list) > least+2 || len(slices.Compact(slices.Clone(list))) != len(list) {
					t.Fatalf("%v became the unbalanced %v", last, next)
				}
				for _, p := range list {
					holders[p]++
				}
			}
			if slices.Min(holders) != copies || slices.Max(holders) != copies {
				t.Fatalf("%v does not give each of %d partitions %d members", next, partitions, copies)
			}
			if again := Share(partitions, next); !reflect.DeepEqual(again, next) {
				t.Fatalf("%v became %v without a reason", next, again)
			}
			last = next
		}
	}
	if got := Share(6, [][]int{nil, {3, 4, 5}, {0, 1, 2}}); !reflect.DeepEqual(got, [][]int{{2, 5}, {3, 4}, {0, 1}}) {
		t.Errorf("a third member moves more than two partitions: %v", got)
	}
}
