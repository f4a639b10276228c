package compat

import (
	"encoding/json"
	"errors"
	"regexp"
	"testing"
)

func TestDifferences(t *testing.T) {
	tolerance := Tolerance{Varying: regexp.MustCompile(`\.(pid|dump)$`), Transient: regexp.MustCompile(`\.lagging$`)}
	check := func(released, current string, want ...string) {
		t.Helper()
		var before, now any
		if err := errors.Join(json.Unmarshal([]byte(released), &before), json.Unmarshal([]byte(current), &now)); err != nil {
			t.Fatal(err)
		}
		wantEqual(t, tolerance.Differences("", before, now), want...)
	}
	check(`{"a":1}`, `{"a":1,"added":2}`)
	check(`{"a":[{"b":1}]}`, `{"a":[{"b":"1"}]}`, `.a[0].b: 1 -> "1"`)
	check(`{"a":null}`, `{}`, ".a: null -> absent")
	check(`{"a":[]}`, `{"a":null}`, ".a: [] -> null")
	check(`[{"name":"a"}]`, `[{"name":"a"},{"name":"b"}]`, `: [{"name":"a"}] -> [{"name":"a"},{"name":"b"}]`)
	check(`[{"name":"b","value":1}]`, `[{"name":"a","value":1},{"name":"b","value":2}]`, ".b.value: 1 -> 2")
	check(`{"pid":1,"lagging":[2]}`, `{"pid":2}`)
	check(`{"lagging":[2]}`, `{"lagging":[]}`)
	check(`{"lagging":[2]}`, `{"lagging":"2"}`, ".lagging: a list -> a string")
	check(`{"dump":{"lagging":[2]}}`, `{"dump":{"lagging":["2"]}}`, ".dump.lagging[]: a number -> a string")
	check(`{"pid":1}`, `{}`, ".pid: 1 -> absent")
	check(`{"pid":1}`, `{"pid":"1"}`, ".pid: a number -> absent")
	check(`{"dump":[{"7":1},{"a":true,"lagging":1}]}`, `{"dump":[{"8":2}]}`, ".dump[].a: a boolean -> absent")
}

func TestUnaccepted(t *testing.T) {
	entries, err := ParseAccepted("[T]\n# A reason\na * => .exit: 1 -> 3\nb => .exit: 0 -> 1\n")
	if err != nil {
		t.Fatal(err)
	}
	unexpected, unused := Unaccepted([]string{"a x => .exit: 1 -> 3", "a x => .exit: 1 -> 30"}, entries["T"])
	wantEqual(t, unexpected, "a x => .exit: 1 -> 30")
	wantEqual(t, unused, "b => .exit: 0 -> 1")
	if _, err := ParseAccepted("[T]\n# A reason\na\n\nb\n"); err == nil {
		t.Error("an entry without a reason passed")
	}
}

func TestManualExamples(t *testing.T) {
	page := "# Title\n```console\n$ R=/prefix\n   $ etcdctl put $R/a \\\n    '{}'   # a comment\nOK\n$ echo $REST\n```\n"
	wantEqual(t, ManualExamples(page), "etcdctl put /prefix/a '{}'", "echo $REST")
}

func TestUnconfined(t *testing.T) {
	for example, confined := range map[string]bool{
		"raftsman node list --http {http1},{http2}":         true,
		"curl -s http://{http1}/nodes":                      true,
		"etcdctl get /raftsman/default/meta":                true,
		"raftsman group reset g --to @2020-11-21T08:00:00Z": true,
		"raftsman node list --http {http1},vm2:8443":        false,
		"raftsman topic list -b vm1":                        false,
		"raftsman mirror switch a --source-http vm1":        false,
		"curl vm1/nodes":                                    false,
		"raftsman backup list s3://bucket":                  false,
		"raftsman completion bash >/etc/profile":            false,
		"raftsman manpages ../man":                          false,
		"raftsman manpages $PREFIX/man":                     false,
		"RAFTSMAN_HTTP= raftsman node list":                 false,
		"raftsman node list --http {http1},vm2":             false,
		"raftsman topic list -bvm1":                         false,
		"curl vm1/ops -d '{}'":                              false,
		"curl http://{http1}/ops vm1":                       false,
		"curl -d @/etc/x http://{http1}/ops":                false,
		"raftsman backup list ..":                           false,
		"RAFTSMAN_ETCD_ENDPOINTS=vm1 raftsman config print": false,
		"raftsman --log-level debug serve":                  false,
		"raftsman serve --discover":                         false,
	} {
		if part := Unconfined(example); (part == "") != confined {
			t.Errorf("%s: got %q, want confined: %t", example, part, confined)
		}
	}
}
