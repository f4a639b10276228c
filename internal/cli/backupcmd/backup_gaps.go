package backupcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/raftsman/raftsman/internal/backup"
)

// offsetRanges lists the first few ranges.
func offsetRanges(gaps []backup.Gap) string {
	const most = 10
	var all []string
	for _, g := range gaps[:min(len(gaps), most)] {
		all = append(all, fmt.Sprintf("%s/%d offsets %d to %d", g.Topic, g.Partition, g.First, g.Next-1))
	}
	if more := len(gaps) - most; more > 0 {
		all = append(all, fmt.Sprintf("and %d more (-o json)", more))
	}
	return strings.Join(all, ", ")
}

// gaps says which offsets were deleted before the backup copied them.
func (r backupRow) gaps() string {
	return fmt.Sprintf("backup %s lacks records that retention or a trim removed while it ran: %s", r.ID, offsetRanges(r.Gaps))
}

func (r backupRow) unrepaired() string {
	return fmt.Sprintf("backup %s lacks records that are corrupt in the previous backup, and that the cluster no longer had: %s", r.ID, offsetRanges(r.Unrepaired))
}

func (r backupRow) corrupt() string {
	return fmt.Sprintf("backup %s was found corrupt in %s; %s", r.ID, offsetRanges(r.Corrupt), repairAdvice)
}

const repairAdvice = "raftsman backup create repairs it if the cluster still has those records"

// losses returns one line for each kind of records that left the cluster before the backup could copy them.
func (r backupRow) losses() (lines []string) {
	if len(r.Deleted) > 0 {
		lines = append(lines, r.deleted())
	}
	if len(r.Gaps) > 0 {
		lines = append(lines, r.gaps()+"; to avoid that, back up more often or faster (--rate, --concurrency), or raise the retention")
	}
	if len(r.Unrepaired) > 0 {
		lines = append(lines, r.unrepaired())
	}
	return lines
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
	if len(r.Unrepaired) > 0 {
		lines = append(lines, r.unrepaired())
	}
	if len(r.Corrupt) > 0 {
		lines = append(lines, r.corrupt())
	}
	if r.Unchecked != "" {
		lines = append(lines, fmt.Sprintf("it is unknown whether backup %s has all its files: %s", r.ID, r.Unchecked))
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
