package kafkacmd

import (
	"context"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/progress"
)

const verdictHelp = `A verdict says whether a group is keeping up,
catching up, falling behind or stalled, in all partitions of the topics that it reads.`

func addVerdicts(ctx context.Context, client *kgo.Client, groups []listedGroup) {
	if len(groups) == 0 {
		return
	}
	ctx, cancel := dial.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	reports := clientutil.AllProgress(ctx, client)
	for i, g := range groups {
		groups[i].reports = reports[g.Group]
		groups[i].Progress = progress.Summarize(reports[g.Group])
	}
}

func verdictTable(w io.Writer, groups []listedGroup) {
	output.Heading(w, "GROUP", output.Essential("VERDICT"), output.Essential("LAG"), "BEHIND", "STATE", output.Minor("PROTOCOL"), output.Minor("TYPE"), output.Minor("COORDINATOR"))
	for _, g := range groups {
		var verdict, behind any = "-", "-"
		if p := g.Progress; p != nil {
			verdict, behind = verdictTone(p, string(p.Verdict)), units.SpanSeconds(p.LagSeconds)
		}
		output.Cells(w, g.Group, verdict, offsetText(g.Lag), behind, g.State, output.OrDash(g.GroupType), output.OrDash(g.ProtocolType), g.Coordinator)
	}
	for _, g := range groups {
		if g.Progress != nil && g.Progress.Warning != "" {
			output.Cells(w, output.Bad(fmt.Sprintf("%s: %s", g.Group, g.Progress.Warning)))
		}
	}
}

func verdictLines(w io.Writer, p *progress.Summary) {
	if p == nil {
		return
	}
	output.Cells(w, "verdict", verdictTone(p, string(p.Verdict)+": "+p.Reason))
	if output.Cells(w, "behind", units.SpanSeconds(p.LagSeconds)); p.Warning != "" {
		output.Cells(w, "warning", output.Bad(p.Warning))
	}
}

func verdictTone(p *progress.Summary, text string) any {
	switch p.Verdict {
	case progress.KeepingUp:
		return output.Good(text)
	case progress.CatchingUp:
		return output.Note(text)
	case progress.FallingBehind:
		return output.Warn(text)
	case progress.Stalled:
		return output.Bad(text)
	default:
		return text
	}
}
