package backupcmd

import (
	"fmt"
	"io"
	"strings"
)

// gaps says which offsets were deleted before the backup copied them.
func (r backupRow) gaps() string {
	const most = 10
	var all []string
	for _, g := range r.Gaps[:min(len(r.Gaps), most)] {
		all = append(all, fmt.Sprintf("%s/%d offsets %d to %d", g.Topic, g.Partition, g.First, g.Next-1))
	}
	if more := len(r.Gaps) - most; more > 0 {
		all = append(all, fmt.Sprintf("and %d more (-o json)", more))
	}
	return fmt.Sprintf("backup %s lacks records that retention or a trim removed while it ran: %s", r.ID, strings.Join(all, ", "))
}

// lacks returns one line for each reason why the backup is not whole.
func (r backupRow) lacks() (lines []string) {
	if len(r.LeftOut) > 0 {
		lines = append(lines, r.leftOut())
	}
	if len(r.Deleted) > 0 {
		lines = append(lines, r.deleted())
	}
	if len(r.Missing) > 0 {
		lines = append(lines, r.missing())
	}
	if len(r.Gaps) > 0 {
		lines = append(lines, r.gaps())
	}
	if r.GapsUnknown != "" {
		lines = append(lines, fmt.Sprintf("backup %s is of an older release, and it is unknown whether retention overtook it: %s", r.ID, r.GapsUnknown))
	}
	return lines
}

func (r backupRow) printLacks(w io.Writer) {
	for _, line := range r.lacks() {
		fmt.Fprintf(w, "\n%s\n", line)
	}
}
