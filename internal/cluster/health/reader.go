package health

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Hidden replaces a name that the reader may not describe, and free text that could hold one.
const Hidden = "(hidden)"

// nameInOpID is how many bytes of its topic's name the id of an operation can hold.
const nameInOpID = 60

// A Reader is who the sentences are made for. It changes no state, kind or count. A nil Reader may describe everything.
type Reader struct {
	may func(auth.Resource) bool
}

// NewReader returns nil if no ACL hides anything from the caller.
func NewReader(gate *access.Gate, c auth.Caller) *Reader {
	if gate.Super(&c) || gate.PermitsAll(&c, auth.Describe, auth.TopicType, auth.GroupType, auth.TransactionalIDType) {
		return nil
	}
	return &Reader{func(r auth.Resource) bool { return gate.Permits(&c, auth.Describe, r) }}
}

// sees takes a topic, a topic/partition, or "" for none.
func (r *Reader) sees(name string) bool {
	topic, _, _ := strings.Cut(name, "/")
	return r == nil || topic == "" || r.may(auth.Topic(topic))
}

func (r *Reader) hides(name string) bool { return !r.sees(name) }

func (r *Reader) seesGroup(name string) bool {
	return r == nil || name == "" || r.may(auth.Group(name))
}

// name returns a topic or a topic/partition as the reader may see it.
func (r *Reader) name(name string) string {
	if topic, _, _ := strings.Cut(name, "/"); r.hides(topic) {
		return Hidden + name[len(topic):]
	}
	return name
}

// some names the first few of some topics or partitions.
func (r *Reader) some(names []string) string {
	names = slices.Clone(names)
	for i := range min(len(names), examples) {
		names[i] = r.name(names[i])
	}
	return some(names)
}

// Text returns free text, or Hidden. scoped says that it names only what the reader may describe.
func (r *Reader) Text(text string, scoped bool) string {
	if r == nil || text == "" || scoped {
		return text
	}
	return Hidden
}

// key returns a relative key of etcd as the reader may see it, and whether text about its value is scoped.
func (r *Reader) key(key string) (shown string, scoped bool) {
	switch dir, rest, _ := strings.Cut(key, "/"); {
	case dir == "topics", dir == "assignments":
		return dir + "/" + r.name(rest), r.sees(rest)
	case dir == "ops": // an id can hold a topic's name
		return "ops/" + r.Text(rest, false), false
	}
	if escaped, is := strings.CutPrefix(key, cluster.GroupConfigKey("")); is {
		group, err := url.PathUnescape(escaped)
		return cluster.GroupConfigKey("") + r.Text(escaped, err == nil && r.seesGroup(group)), false
	}
	return key, strings.HasPrefix(key, "config/brokers/")
}

// aboutKey says what is wrong with a key.
func (r *Reader) aboutKey(key, cause string) string {
	shown, scoped := r.key(key)
	return shown + ": " + r.Text(cause, scoped)
}

// Op returns an operation and its id as the reader may see them.
func (r *Reader) Op(id string, op cluster.Op) (string, cluster.Op) {
	// The reasons of operations on nodes and shards give any topic as an example.
	op.Reason = r.Text(op.Reason, op.Topic != "" && op.Kind != cluster.OpMerge && r.sees(op.Topic))
	if r.sees(op.Topic) {
		return id, op
	}
	kind, short := fmt.Sprintf("%s-", op.Kind), op.Topic[:min(len(op.Topic), nameInOpID)]
	if rest, generated := strings.CutPrefix(id, kind+short+"-"); generated {
		id = kind + Hidden + "-" + rest
	} else {
		id = strings.NewReplacer(op.Topic, Hidden, short, Hidden).Replace(id)
	}
	op.Topic = Hidden
	return id, op
}
