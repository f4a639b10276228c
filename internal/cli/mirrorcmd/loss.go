package mirrorcmd

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

func (n *nodes) withPartitions(cmd *cobra.Command, name string) (m report.Mirror, err error) {
	err = n.call(cmd, http.MethodGet, "/"+name+"?partitions=true", nil, &m)
	return m, err
}

// failoverSummary is "nothing" only if that is true of the whole source.
func failoverSummary(m report.Mirror) string {
	var parts []string
	if len(m.Loss) > 0 {
		parts = append(parts, lossSummary(m.Loss))
	}
	lasting := m.SettingsLoss.Where(func(e report.Lost) bool { return e.Lasting })
	lockouts := lasting.Where(func(e report.Lost) bool { return e.Kind == report.LostAccess })
	if len(lasting) > len(lockouts) {
		parts = append(parts, "what the settings here delete or skip")
	}
	if len(lockouts) > 0 {
		parts = append(parts, "the access of clients without ACLs")
	}
	if len(m.LeftOut) > 0 {
		parts = append(parts, "what is left out ("+m.LeftOut.Summary()+")")
	}
	if m.LeftOut == nil && len(parts) == 0 {
		return "no copied records or offsets; the rest of the source was not compared"
	}
	return cmp.Or(strings.Join(parts, ", "), "nothing")
}

// lossSummary adds up each kind.
func lossSummary(l report.Loss) string {
	counts := map[report.LossKind]int64{}
	for _, e := range l {
		counts[e.Kind] += e.Count
	}
	var parts []string
	add := func(kind report.LossKind, format, noun string) {
		if n := counts[kind]; n > 0 {
			parts = append(parts, fmt.Sprintf(format, output.Plural(n, noun, noun+"s")))
		}
		delete(counts, kind)
	}
	add(report.LostRecords, "records at %s", "offset")
	add(report.LostTransactions, "%s", "open transaction")
	add(report.LostTopics, "all or part of %s", "topic")
	add(report.LostOffsets, "the last offsets of %s", "group")
	add(report.LostGroupSettings, "the settings of %s", "share group")
	add(report.LostACLs, "ACLs (%s)", "finding")
	if len(counts) > 0 {
		parts = append(parts, "an unknown amount")
	}
	return cmp.Or(strings.Join(parts, ", "), "nothing")
}

func lossTable(w io.Writer, l report.Loss, limit int) {
	section(w, l, limit, []string{"LOSS", "BEHIND", output.Essential("DETAIL")}, func(e report.Lost) {
		behind := "-"
		if e.Seconds > 0 {
			behind = seconds(&e.Seconds)
		}
		output.Cells(w, strings.ReplaceAll(string(e.Kind), "_", " "), behind, e.Message)
	})
}
