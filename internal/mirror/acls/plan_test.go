package acls

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cluster"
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
	check := func(source, local, wantSteps string, wantCodes ...string) {
		t.Helper()
		have := map[auth.ACL]bool{}
		for _, a := range parse(local) {
			have[a] = true
		}
		p := newPlan(scopeOf(&cluster.View{Topics: cluster.TopicMapOf(topics)}, "m", m), parse(source), have)
		var steps, codes []string
		for _, s := range p.steps() {
			for _, a := range s.acls {
				steps = append(steps, map[bool]string{true: "+", false: "-"}[s.keep]+texts[a])
			}
		}
		for _, f := range p.findings {
			codes = append(codes, f.Code)
		}
		if strings.Join(steps, ", ") != wantSteps || !slices.Equal(codes, wantCodes) {
			t.Errorf("steps %q, findings %v", steps, p.findings)
		}
	}
	check("allow User:u topic a1", "allow User:u topic a1", "")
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
	check("allow User:u topic a~", "", "", "acl-withheld")
	check("allow User:u topic a~", "allow User:u topic a~", "", "acl-beyond-mirror")
	check("deny User:u topic *", "", "+deny User:u topic *", "acl-beyond-mirror")
	delete(topics, "a-local")

	m.Promote = &cluster.Promotion{Topics: []string{"a1"}}
	check("allow User:u group a1", "", "+allow User:u group a1", "acls-promoted")
	check("deny User:u topic a~, allow User:u topic a2", "deny User:u topic a~", "+allow User:u topic a2", "acls-promoted")
	check("deny User:u topic a~, allow User:u topic a2", "allow User:u topic a2", "", "acls-promoted")
	check("allow User:u topic a~", "allow User:u topic a~, deny User:u topic a2", "-deny User:u topic a2", "acls-promoted")
	check("", "deny User:u topic a~, deny User:u topic a2", "-deny User:u topic a2", "acls-promoted")
	check("", "allow User:u topic a~, allow User:u topic a2", "-allow User:u topic a2", "acls-promoted")
	check("deny User:u topic a1", "allow User:u topic a1, allow User:u topic a2", "-allow User:u topic a2", "acls-promoted")
	check("", "allow User:u topic a~, deny User:u topic a2", "", "acls-promoted")
	check("deny User:u topic a~, allow User:u topic a2", "", "", "acl-withheld", "acls-promoted")
	m.Promote.Topics = nil
	check("deny User:u group g", "allow User:u group g", "", "acls-promoted")
}
