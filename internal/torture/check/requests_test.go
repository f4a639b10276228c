package check

import (
	"testing"

	"github.com/raftsman/raftsman/internal/torture/history"
)

func TestFailedRequests(t *testing.T) {
	type op struct {
		begin history.Event
		is    history.Outcome
		err   string
	}
	var (
		poll       = history.Event{Op: history.Request, Client: "app", Text: "poll"}
		once       = history.Event{Op: history.Produce, Client: "franz", Topic: "t", Once: true}
		unrepeated = history.Event{Op: history.Produce, Client: "plain", Topic: "t"}
		polled     = op{poll, history.OK, ""}
		fault      = op{history.Event{Op: history.Fault}, history.OK, ""}
	)
	for _, c := range []struct {
		name      string
		ops       []op
		failed    int64
		violation string
	}{
		{"all well", []op{polled}, 0, ""},
		{"a request", []op{{poll, history.Failed, "EOF"}}, 1, "failed-request"},
		{"a request after a fault", []op{fault, {poll, history.Failed, "EOF"}}, 1, ""},
		{"a record that was retried", []op{polled, {once, history.Unknown, "EOF"}}, 1, "failed-request"},
		{"a record that was not retried", []op{polled, {unrepeated, history.Unknown, "EOF"}}, 0, ""},
		{"a denial after a fault", []op{polled, fault, {unrepeated, history.Unknown, "TOPIC_AUTHORIZATION_FAILED: no"}}, 1, "refused"},
		{"a step", []op{polled, {history.Event{Op: history.Step}, history.Failed, "no"}}, 0, "failed-step"},
	} {
		checker := New()
		for i, o := range c.ops {
			o.begin.ID = int64(i + 1)
			checker.Add(o.begin)
			checker.Add(history.Event{ID: o.begin.ID, Is: o.is, Text: o.err})
		}
		r, found := checker.Finish(), ""
		for _, v := range r.Violations {
			found += v.Kind
		}
		if r.Requests.Failed != c.failed || found != c.violation {
			t.Errorf("%s: %d failed and %q, want %d and %q", c.name, r.Requests.Failed, found, c.failed, c.violation)
		}
	}
}
