package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/jobs"
)

// problems makes one finding for each kind and subject on the nodes' boards, however many nodes report it.
func problems(in *Input) (found []Finding) {
	var all []jobs.Problem
	for id, c := range in.Conditions {
		for _, p := range c.problems(id) {
			if len(p.Nodes) == 0 {
				p.Nodes = []int32{id}
			}
			if p.Is(jobs.StoreLost) && in.View.Nodes[id].StoreError != "" { // the wrong store lacks every object
				p.Name, p.What, p.Remedy = jobs.StoreRead.Name, jobs.StoreRead.What, jobs.StoreRead.Remedy
			}
			if !p.Is(jobs.Status) || in.EtcdAway == nil {
				all = append(all, p)
			}
		}
	}
	for _, p := range jobs.Merge(all) {
		found = append(found, in.finding(p))
	}
	return found
}

func (in *Input) finding(p jobs.Problem) Finding {
	f := Finding{Kind: p.Name, Severity: Severity(p.Severity), Nodes: slices.Sorted(slices.Values(p.Nodes))}
	f.Partitions = slices.Compact(slices.Sorted(slices.Values(p.Partitions)))
	var cases, partitions, list, oldest string
	if p.Count > len(f.Nodes) {
		cases = fmt.Sprintf(" (%d cases)", p.Count)
	}
	if shown := min(len(f.Partitions), examples); shown > 0 {
		partitions, oldest = some(f.Partitions[:shown]), p.Partitions[0]
		if more := len(f.Partitions) - shown + p.More; more > 0 {
			partitions += fmt.Sprintf(", … %d more", more)
		}
		list = " (" + partitions + ")"
	}
	r := strings.NewReplacer("$NODES", named(f.Nodes), "$CASES", cases, "$PARTITIONS", partitions, "$LIST", list, "$OLDEST", oldest,
		"$TOPIC", p.Topic, "$GROUP", strconv.Quote(p.Group), "$MIRROR", p.Mirror, "$AMOUNT", plural(int(p.Amount), p.Unit),
		"$ADVICE", cmp.Or(p.Advice, "correct that cause"), "$BASE", in.Base)
	if f.What, f.Do = r.Replace(p.What), r.Replace(p.Remedy); p.Cause != "" {
		f.What += ": " + p.Cause
	}
	if p.Key != "" {
		f.Keys = []string{in.Base + p.Key}
	}
	if p.Seconds > 0 {
		f.Since = new(in.Now.Add(-time.Duration(p.Seconds) * time.Second).UTC().Truncate(time.Second))
	}
	return f
}
