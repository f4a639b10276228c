package clustercmd

import (
	"fmt"
	"io"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/replica/integrity"
)

// unnamedReport lists the first MaxDifferences unnamed objects, and counts all.
type unnamedReport struct {
	Unnamed      []integrity.UnnamedObject `json:"unnamed,omitempty"`
	UnnamedCount int                       `json:"unnamed_objects,omitempty"`
	UnnamedBytes int64                     `json:"unnamed_bytes,omitempty"`
}

func (r *unnamedReport) addUnnamed(o integrity.UnnamedObject) {
	r.UnnamedCount++
	r.UnnamedBytes += o.Bytes
	if len(r.Unnamed) < MaxDifferences {
		r.Unnamed = append(r.Unnamed, o)
	}
}

func (r *unnamedReport) unnamedTable(w io.Writer) {
	if r.UnnamedCount == 0 {
		return
	}
	fmt.Fprintln(w)
	output.Heading(w, "UNNAMED OBJECT", "SIZE")
	for _, o := range r.Unnamed {
		output.Cells(w, o.Name, o.Bytes)
	}
	if more := r.UnnamedCount - len(r.Unnamed); more > 0 {
		fmt.Fprintf(w, "and %d more\n", more)
	}
	fmt.Fprintf(w, "No partition refers to these %d bytes. Keep them if a recovery has lost records; see docs/operations/recovery.md.\n", r.UnnamedBytes)
}

func isObject(d integrity.Difference) bool {
	return d.Kind == integrity.KindObjectMissing || d.Kind == integrity.KindObjectCorrupt
}

// lostObjects shows the differences that concern objects. Their names are too long for columns.
func lostObjects(w io.Writer, all []integrity.Difference) {
	for _, d := range all {
		if isObject(d) && len(d.Copies) > 0 {
			fmt.Fprintf(w, "\n%s: %s/%d, offsets %d-%d\n  cause: %s\n  do: %s\n", d.Kind, d.Topic, d.Partition, d.Offset, d.Last, d.Copies[0].Reason, d.Remedy)
		}
	}
}
