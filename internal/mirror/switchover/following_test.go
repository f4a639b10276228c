package switchover

import (
	"context"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

type fixedStatus struct {
	Cluster
	status report.Mirror
}

func (f fixedStatus) Status(context.Context, string) (report.Mirror, error) { return f.status, nil }

func TestFollowingSaysWhyTopicsStaySealed(t *testing.T) {
	for _, m := range []report.Mirror{
		{Loss: report.Loss{{Kind: report.LostACLs, Message: "the cause"}}},
		{Findings: []report.Finding{{Severity: report.Error, Code: "topic-unreadable", Subject: "a", Message: "the cause"}}},
	} {
		m.States = map[report.State]int{report.Sealed: 1}
		m.Topics = []report.Topic{{Name: "a", Summary: m.Summary}}
		d := Driver{Source: fixedStatus{status: m}}
		if err := d.following(t.Context(), new(Result)); err == nil || !strings.Contains(err.Error(), "the cause") {
			t.Errorf("got %v", err)
		}
	}
}
