package httpapi

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestMirrorStatusHidesNames(t *testing.T) {
	all := report.Mirror{
		Patterns: []string{"orders", "secret.eu"},
		Waiting:  []string{"secret.eu/0 lags", "group secret-readers waits", `group "a secret": behind`, "topic secret-new: missing"},
		Exclude:  []string{"secret-tmp"},
		Loss: report.Loss{
			{Topics: []string{"secret-new"}, Message: "topic secret-new: collides with secret_new"},
			{Topics: []string{"orders"}, Group: "a secret", Message: `group "a secret": behind`},
			{Topics: []string{"orders", "secret.eu"}, Group: "billing", Message: "secret-new/0 is not created"},
		},
		Summary: report.Summary{Copied: 7},
		Topics:  []report.Topic{{Name: "secret.eu"}, {Name: "orders"}},
		Groups:  []report.Group{{Name: "secret-readers"}, {Name: "billing", Reason: "it waits for secret.eu."}},
		Findings: []report.Finding{
			{Subject: "secret-uncopied"},
			{Subject: "secret-readers"},
			{Subject: "orders"},
			{Subject: "billing"},
			{Code: "user-missing", Subject: "alice"},
			{Message: "such as secret.eu/1"},
		},
	}
	before := fmt.Sprint(all)
	got := visibleMirror(all, func(r auth.Resource) bool { return r == auth.Topic("orders") || r == auth.Group("billing") })
	if strings.Contains(fmt.Sprint(got), "secret") || len(got.Topics) != 1 || len(got.Groups) != 1 || len(got.Findings) != 4 || len(got.Loss) != 3 || got.Copied != 7 {
		t.Errorf("a restricted caller sees %+v", got)
	}
	if got := fmt.Sprint(visibleMirror(all, func(auth.Resource) bool { return true })); got != before {
		t.Errorf("a superuser sees %s, want %s", got, before)
	}
}

func TestMirrorUpdateKeepsAbsentFields(t *testing.T) {
	var u MirrorUpdate
	if err := json.Unmarshal([]byte(`{"rate":0,"acls":false,"config":{"a":null,"c":"3"}}`), &u); err != nil {
		t.Fatal(err)
	}
	shared := map[string]string{"a": "1", "b": "2"}
	m := cluster.Mirror{Topics: []string{"t"}, Credentials: "old", ACLs: true, Rate: 5, Config: shared}
	u.Apply(&m)
	if want := (cluster.Mirror{Topics: []string{"t"}, Credentials: "old", Config: map[string]string{"b": "2", "c": "3"}}); !reflect.DeepEqual(m, want) || shared["a"] != "1" {
		t.Errorf("got %+v, and the former settings are %v", m, shared)
	}
}
