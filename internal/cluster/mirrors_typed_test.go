package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

var knownMirror = Mirror{ID: "M", From: []string{"h:1"}, Topics: []string{"a*"}, ClusterID: "C"}

func putOnMirror(m Mirror, value string) (Mirror, error) {
	copied := Topic{Mirror: TopicMirror{Name: "m", State: TopicMirrored}}
	next, _, err := applyMirror([]byte(value), m)
	if err != nil {
		return m, err
	}
	return (&View{Topics: TopicMapOf(map[string]Topic{"a1": copied, "a2": copied})}).changeMirror("m", m, next)
}

func TestMirrorPuts(t *testing.T) {
	base := knownMirror
	f := func(want string, puts ...string) {
		t.Helper()
		m, err := base, error(nil)
		for _, put := range puts {
			m, err = putOnMirror(m, put)
		}
		got, _ := Encode(m)
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(`{"from":["x:1","[::1]:2"],"topics":["a*"],"mirror_id":"M","cluster_id":"C"}`, `{"from":"x:1, [::1]:2"}`)
	f(`{"from":["h:1"],"topics":["b"],"paused":true,`, `{"paused":"true","topics":"b","comment":"why"}`)
	f(`"rate":1048576,"config":{"retention.ms":"1000"}`, `{"rate":"1MiB/s","config":{"retention.ms":"1s","segment.ms":5}}`, `{"config":{"segment.ms":null}}`)
	f(`did you mean "paused"`, `{"pause":true}`)
	f(`did you mean "topics"`, `{"promote":{"topic":["a1"]}}`)
	f(`unknown field "dry_run"`, `{"delete":true,"dry_run":true}`)
	f(`use "promote"`, `{"promoted":true}`)
	f(`use "force"`, `{"promote":{"decided":true}}`)
	f("cannot change", `{"cluster_id":"D"}`)
	f("not HOST:PORT", `{"from":"kafka"}`)
	f("use credentials", `{"from":"u:secret@h:1"}`)
	f(`"from" needs`, `{"from":[]}`)
	f("nor a pattern", `{"topics":"a["}`)
	f("nor a pattern", `{"topics":"a|b"}`)
	f("its fields are", `{"promote":{"topics":""}}`)
	f("is empty", `{"promote":{"topics":[],"force":true}}`)
	f("not a path", `{"credentials":"../x"}`)
	f("rate -1", `{"rate":-1}`)
	f("no setting", `{"config":{"retention":"1"}}`)
	f("none of its topics", `{"promote":{"topics":"b"}}`)
	f("resume it first", `{"paused":true}`, `{"promote":{}}`)
	f(`"promote":{"force":true}`, `{"paused":true}`, `{"promote":{"force":true}}`)
	f("cancel it with resume", `{"promote":true}`, `{"paused":true}`)
	f(`["a*"],"mirror_id"`, `{"promote":{}}`, `{"paused":false}`)
	f(`["a*"],"mirror_id"`, `{"promote":{}}`, `{"promote":null}`)
	f(`"promote":{"topics":["a1","a2"]}`, `{"promote":{"topics":"a2"}}`, `{"promote":{"topics":"a1"}}`)
	f(`"promote":{},`, `{"promote":{}}`, `{"promote":{"topics":"a1"}}`)
	f(`"promote":{"topics":["a1"],"force":true,"next":{}}`, `{"promote":{}}`, `{"promote":{"topics":"a1","force":true}}`)
	f(`"promote":{"topics":["a1"],"force":true,"next":{}}`, `{"promote":{"topics":"a1","force":true}}`, `{"promote":{}}`)
	base.Promote = &Promotion{Decided: true}
	f("no longer be changed", `{"paused":false}`)
	base.Promote, base.Promoted = nil, true
	f("create another one", `{"topics":"*"}`)
}

// Whatever the controller writes for a put must be complete, or it would write it again and again.
func FuzzMirrorPut(f *testing.F) {
	f.Add(`{"from":"a:1,b:2","rate":"1MiB","config":{"retention.ms":"7d"},"promote":{"topics":"a*","force":"yes"}}`)
	f.Fuzz(func(t *testing.T, put string) {
		m, _ := putOnMirror(knownMirror, put)
		value, _ := Encode(m)
		if got, err := decodeMirror(value); err != nil || got.ID != "M" || got.ClusterID != "C" || got.Decided() || got.Promoted {
			t.Fatalf("%s makes %s: %v", put, value, err)
		}
	})
}

func TestExclusions(t *testing.T) {
	f := func(v *View, put, want string) {
		t.Helper()
		m, _, err := applyMirror([]byte(put), knownMirror)
		if err == nil {
			m, err = v.changeMirror("m", knownMirror, m)
		}
		if got := fmt.Sprint(m.Matches("a1"), m.Matches("a2"), err); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	old, current := &View{Level: Level{Level: featurelevel.Mirrors}}, &View{Level: Level{Level: featurelevel.Switches}}
	f(current, `{"exclude":"b, *2"}`, "true false <nil>")
	f(current, `{"exclude":["a|b"]}`, "nor a pattern")
	f(old, `{"exclude":["a2"]}`, "needs feature level")
	f(old, `{"exclude":[]}`, "true true <nil>")
}
