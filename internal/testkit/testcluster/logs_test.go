package testcluster

import (
	"fmt"
	"strings"
	"testing"
)

// outcome records what a test would report.
type outcome struct {
	testing.TB
	failed  bool
	output  string
	cleanup func()
}

func (o *outcome) Cleanup(f func())                  { o.cleanup = f }
func (o *outcome) Failed() bool                      { return o.failed }
func (o *outcome) Logf(format string, args ...any)   { o.output += fmt.Sprintf(format, args...) }
func (o *outcome) Errorf(format string, args ...any) { o.failed = true; o.Logf(format, args...) }

func TestLoggerReportsFailuresAndPanics(t *testing.T) {
	t.Setenv("RAFTSMAN_TEST_LOG", "")
	for _, c := range []struct {
		message          string
		failed, wantFail bool
	}{
		{"ready", false, false},
		{"ready", true, true},
		{"panic", false, true},
		{"http: panic serving a client", false, true},
	} {
		o := &outcome{TB: t, failed: c.failed}
		log := Logger(o)
		log.Error(c.message, "topic", "panic")
		for range keptLines {
			log.Info("later")
		}
		o.cleanup()
		if o.failed != c.wantFail || strings.Contains(o.output, "later") != c.wantFail || strings.Contains(o.output, "ready") {
			t.Errorf("%+v: failed=%v with output %.200q", c, o.failed, o.output)
		}
	}
}
