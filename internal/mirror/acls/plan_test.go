package acls

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestPlan(t *testing.T) {
	texts := map[auth.ACL]string{}
	parse := func(list string) (all []auth.ACL) { // a name that ends in ~ is a prefix
		for text := range strings.SplitSeq(list, ", ") {
			f := strings.Fields(text)
			if len(f) == 0 {
				continue
			}
			a := auth.ACL{Principal: f[1], Host: "*", Operation: auth.Read, Name: strings.TrimSuffix(f[3], "~"), Pattern: auth.Literal}
			if len(f) > 4 {
				a.Operation = map[string]auth.Operation{"write": auth.Write, "all": auth.All}[f[4]]
			}
			if a.Name != f[3] {
				a.Pattern = auth.Prefixed
			}
			if err := errors.Join(a.Permission.UnmarshalText([]byte(f[0])), a.Type.UnmarshalText([]byte(f[2]))); err != nil {
				t.Fatal(err)
			}
			all, texts[a] = append(all, a), text
		}
		return all
	}
	m, ours := cluster.Mirror{Topics: []string{"a*"}}, cluster.Topic{Mirror: cluster.TopicMirror{Name: "m", State: cluster.TopicMirrored}}
	topics := map[string]cluster.Topic{"a1": ours, "a2": ours, "__consumer_offsets": {}}
	others, allowUnnamed, groups := "", false, false
	check := func(source, local, wantSteps string, wantCodes ...string) {
		t.Helper()
		have := map[auth.ACL]bool{}
		for _, a := range parse(local) {
			have[a] = true
		}
		within := scopeOf(&cluster.View{Topics: cluster.TopicMapOf(topics)}, "m", m, nil)
		within.allowUnnamed, within.groups = allowUnnamed, groups
		p := newPlan(within, parse(source), have, parse(others))
		var steps, codes []string
		for _, s := range p.steps() {
			for _, a := range s.acls {
				steps = append(steps, map[bool]string{true: "+", false: "-"}[s.keep]+cmp.Or(texts[a], fmt.Sprint(a.Permission, " ", a.Principal, " topic ", a.Name)))
			}
		}
		for _, f := range p.found {
			if f.Code != "acls-promoted" {
				codes = append(codes, strings.TrimSpace(f.Code+" "+string(f.Impact)))
			}
		}
		if strings.Join(steps, ", ") != wantSteps || !slices.Equal(codes, wantCodes) {
			t.Errorf("steps %q, findings %v", steps, p.found)
		}
	}
	check("allow User:u topic a1", "allow User:u topic a1", "")
	groups = true
	check("allow Group:x topic a1, deny Group:y topic a1, allow Role:z topic a1", "", "+deny Group:y topic a1, +allow Group:x topic a1", "acl-unsupported")
	groups = false
	check("allow User:u topic b, deny User:v topic b", "allow User:u topic b, deny User:v topic b", "")
	check("allow Group:x topic a1, deny Group:x topic b, allow User:u topic a1", "", "+allow User:u topic a1", "acl-unsupported")
	check("allow User:u topic a1, deny User:u topic a2", "deny User:v group g, allow User:v group *",
		"-allow User:v group *, +deny User:u topic a2, +allow User:u topic a1, -deny User:v group g")
	check("allow User:u cluster kafka-cluster, allow User:u transactional-id t", "", "+allow User:u transactional-id t", "acls-cluster")
	check("allow User:u topic b, deny User:u topic b~, allow User:u topic ab~", "", "+allow User:u topic ab~")
	check("allow User:u topic *, deny User:u topic b, deny User:v topic b", "", "+deny User:u topic b, +allow User:u topic *")
	check("deny Group:x topic a1, allow User:u topic a~, allow User:u topic a2", "", "+allow User:u topic a2", "acl-unsupported", "acl-withheld")
	check("deny Group:x topic a~, allow User:u topic a1", "allow User:u topic a1", "-allow User:u topic a1", "acl-unsupported", "acl-withheld")

	topics["a-local"] = cluster.Topic{}
	check("allow User:u topic a-local, deny User:v topic a-local", "", "")
	check("allow User:u topic a~", "", "+allow User:u topic a1, +allow User:u topic a2", "acl-narrowed")
	check("allow User:u topic a~", "allow User:u topic a~", "", "acl-beyond-mirror")
	check("deny User:u topic *", "", "+deny User:u topic *", "acl-beyond-mirror")
	delete(topics, "a-local")

	others = "allow User:u topic a~"
	check("allow User:u topic a1", "", "+allow User:u topic a1", "acl-local")
	check("deny Group:x topic a1, allow User:u topic a~", "", "", "acl-unsupported")
	others = ""

	const ignored, moved = "acl-not-followed", "allow User:u topic a1"
	m.Promote = new(cluster.Promotion)
	check("deny User:u group g", "allow User:u group g", "", ignored, ignored)
	check(moved, "", "+"+moved)
	check("deny User:u topic a~, "+moved, "", "", "acl-withheld", ignored)
	check("allow Group:x topic a1", "", "", "acl-unsupported")
	check("deny User:* topic a1 write, "+moved, "", "+"+moved, ignored)
	check("deny User:* topic a1, "+moved, moved+" all", "", ignored, ignored)
	allowUnnamed = true
	check(moved+", allow User:u group g", "", "", ignored, ignored)
	check(moved+", allow User:v topic a~", "allow User:v topic a~", "+"+moved)
	allowUnnamed, m.Promote.Topics = false, []string{"a1"}
	check("allow Group:x topic a1, allow Group:x topic a2", "", "", "acl-unsupported", "acl-unsupported later")
	m.Promote.Topics, m.Switch.State = nil, cluster.SwitchPrepared
	check("deny User:u group g", moved, "-"+moved+", +deny User:u group g")

	m.Switch, m.Promote = cluster.Switch{}, &cluster.Promotion{Topics: []string{"a1"}, Decided: true}
	check(moved, "", "")
	check("allow User:u group g", moved, "+allow User:u group g")
	check("", moved+", allow User:u group g, allow User:u transactional-id t, allow User:v group g", "-allow User:v group g", ignored, ignored)
	check("deny User:* transactional-id t, deny User:v group g", moved, "+deny User:v group g", ignored)
	check("", moved+", allow User:* group *, deny User:v group g", "", ignored, ignored)
	check("deny User:u topic a~, allow User:u topic a2", "deny User:u topic a~", "+allow User:u topic a2")
	check("deny User:u topic a~, allow User:u topic a2", "", "+deny User:u topic a2, +allow User:u topic a2")
	check("allow User:u topic a~", "allow User:u topic a~, deny User:u topic a2", "-deny User:u topic a2")
	check("", "deny User:u topic a~", "+deny User:u topic a1, -deny User:u topic a~")
	check("", "allow User:u topic a~, deny User:u topic a2", "+"+moved+", -allow User:u topic a~, -deny User:u topic a2")
	check("deny User:u topic a1", moved+", allow User:u topic a2", "-allow User:u topic a2")
	check("deny Group:x topic a2, allow User:u topic a~", "allow User:u topic a~", "+"+moved+", -allow User:u topic a~", "acl-unsupported later", "acl-withheld later")

	m.Promote, m.Switch.State, topics["b"] = nil, cluster.SwitchReversed, cluster.Topic{}
	check(moved+", allow User:u topic a2", "allow User:u topic *", "")
	check(moved, "allow User:u topic *", "+"+moved+", +allow User:u topic b, -allow User:u topic *")
	check("deny User:u topic *", "", "+deny User:u topic a1, +deny User:u topic a2")
	check("", "allow User:u topic ax~, allow User:u topic b, allow User:u group g", "-allow User:u topic ax~", ignored)
}
