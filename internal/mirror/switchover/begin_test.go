package switchover

import (
	"testing"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

func TestHiddenSettingsRefuseASwitch(t *testing.T) {
	f := func(code string, atSource, here []string, refused bool) {
		t.Helper()
		with := func(names []string) Site { return Site{ShareSettings: map[string][]string{"jobs": names}} }
		if err := hiddenSettings([]report.Finding{{Code: code, Subject: "jobs"}}, with(atSource), with(here)); (err != nil) != refused {
			t.Errorf("got %v", err)
		}
	}
	f(report.GroupSettingsUnreadable, []string{"a", "b"}, []string{"a"}, true)
	f(report.GroupSettingsUnreadable, []string{"a"}, []string{"a", "b"}, false)
	f(report.GroupSettingsUnreadable, nil, nil, false)
	f(report.GroupSettingsDiffer, []string{"a"}, nil, false)
}
