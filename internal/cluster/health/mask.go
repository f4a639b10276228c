package health

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// Hidden replaces a name that the reader may not describe.
const Hidden = "(hidden)"

// nameInOpID is how many bytes of its topic's name the id of an operation can hold.
const nameInOpID = 60

var (
	// These forms hold a name whether or not its object exists.
	quotedName = regexp.MustCompile(`\b(topic|group|transactional id) ("(?:[^"\\]|\\.)*"?)`)
	nameInKey  = regexp.MustCompile(`\b(topics|assignments|config/groups)/([^\s/,;"()\\]*[^\s/,;"()\\:])`)

	word = regexp.MustCompile(`[\w.-]+`)
	// A topic's name that is a plain word or number counts only in these places, so that a topic
	// named "disk" neither garbles the other findings nor shows through them.
	plainWord  = regexp.MustCompile(`^([a-z]+|\d+)$`)
	beforeName = regexp.MustCompile(`(["']|(topic( alter| set| delete| describe| trim| partition)?|change of|: blocked) |factor of ([\w.-]+, )*)$`)
	afterName  = regexp.MustCompile(`^/-?\d`)
	beforeItem = regexp.MustCompile(`(\(|, )$`)
	nameSuffix = regexp.MustCompile(`-\d+$`)
)

// A Mask hides the topics, groups and transactional ids that one reader may not describe. It changes no
// state, kind or count. A nil Mask hides nothing. It is not safe for concurrent use.
type Mask struct {
	view   *cluster.View
	may    func(auth.Resource) bool
	absent map[string]bool // names of topics that may not exist
	opKeys []string        // invalid keys of operations whose ids hold a hidden name
}

// NewMask returns the mask of a reader who may describe what may allows.
func NewMask(v *cluster.View, may func(auth.Resource) bool) *Mask {
	m := &Mask{view: v, may: may, absent: map[string]bool{}}
	for _, t := range v.Deleted {
		m.absent[t.Topic] = true
	}
	for _, op := range v.Ops {
		m.absent[op.Topic] = true
	}
	for _, g := range v.GroupConfigs {
		m.absent[strings.TrimSpace(g.Config[config.DeadLetterTopic])] = true
	}
	for key := range v.Broken {
		if part := nameInKey.FindStringSubmatch(key); part != nil {
			m.absent[part[2]] = true
		}
		id, isOp := strings.CutPrefix(key, "ops/")
		named := func(topic string) bool {
			return strings.Contains(id, topic[:min(len(topic), nameInOpID)]) && m.hides(topic)
		}
		if isOp && (named(v.Ops[id].Topic) || slices.ContainsFunc(v.TopicNames(), named)) {
			m.opKeys = append(m.opKeys, key)
		}
	}
	slices.SortFunc(m.opKeys, func(a, b string) int { return len(b) - len(a) }) // one can begin with another
	return m
}

func (m *Mask) hides(topic string) bool {
	_, exists := m.view.Topics.Lookup(topic)
	return topic != "" && (exists || m.absent[topic]) && !m.may(auth.Topic(topic))
}

// Text masks a sentence or an error of a node.
func (m *Mask) Text(text string) string {
	if m == nil {
		return text
	}
	return m.words(m.forms(text), false)
}

func (m *Mask) forms(text string) string {
	for _, key := range m.opKeys {
		text = strings.ReplaceAll(text, key, "ops/"+Hidden)
	}
	for _, form := range []*regexp.Regexp{quotedName, nameInKey} {
		text = form.ReplaceAllStringFunc(text, func(match string) string {
			part, decode := form.FindStringSubmatch(match), url.PathUnescape
			if form == quotedName {
				decode = strconv.Unquote
			}
			name, err := decode(part[2])
			resource := auth.Topic(name)
			if strings.Contains(part[1], "group") {
				resource = auth.Group(name)
			} else if part[1] == "transactional id" {
				resource = auth.TransactionalID(name)
			}
			if err == nil && m.may(resource) {
				return match
			}
			return strings.TrimSuffix(match, part[2]) + Hidden
		})
	}
	return text
}

func (m *Mask) words(text string, anywhere bool) string {
	var out strings.Builder
	done := 0
	for _, at := range word.FindAllStringIndex(text, -1) {
		name := text[at[0]:at[1]]
		if _, exists := m.view.Topics.Lookup(name); !exists && !m.absent[name] {
			if name = strings.TrimRight(name, "."); !m.hides(name) {
				name = nameSuffix.ReplaceAllString(name, "")
			}
		}
		if !m.hides(name) {
			continue
		}
		before, next := text[:at[0]], (text[at[1]:] + " ")[0]
		partition := afterName.MatchString(text[at[1]:]) && !strings.HasSuffix(before, "/") // paths hold no names
		if anywhere || !plainWord.MatchString(name) || partition || beforeName.MatchString(before) || (next == ',' || next == ')') && beforeItem.MatchString(before) {
			out.WriteString(text[done:at[0]] + Hidden)
			done = at[0] + len(name)
		}
	}
	return out.String() + text[done:]
}

// Findings returns masked copies. Their lists leave out the hidden partitions and keys.
func (m *Mask) Findings(all []Finding) []Finding {
	if m == nil {
		return all
	}
	all = slices.Clone(all)
	for i, f := range all {
		// A name can stand anywhere in a leading list of topics, and in what a mirror's source says.
		var topics, foreign string
		if list := some(f.Partitions); strings.HasPrefix(f.What, list) && !strings.Contains(list, "/") {
			topics, f.What = list, f.What[len(list):]
		}
		if at := strings.Index(f.What, ": "); at >= 0 && f.Kind == "mirror-incomplete" {
			f.What = f.What[:at] // it names what only the source has
		} else if at >= 0 && strings.HasPrefix(f.Kind, "mirror-") {
			f.What, foreign = f.What[:at], f.What[at:]
		}
		f.Partitions = slices.DeleteFunc(slices.Clone(f.Partitions), func(name string) bool {
			topic, _, _ := strings.Cut(name, "/")
			m.absent[topic] = true
			return m.hides(topic)
		})
		f.Keys = slices.DeleteFunc(slices.Clone(f.Keys), func(key string) bool { return m.forms(key) != key })
		f.Ops = slices.Clone(f.Ops)
		for j, id := range f.Ops {
			op, exists := m.view.Ops[id]
			if f.Ops[j], _ = m.Op(id, op); !exists {
				f.Ops[j] = Hidden
			}
			f.Do = strings.ReplaceAll(f.Do, id, f.Ops[j])
		}
		f.What, f.Do = m.words(topics, true)+m.Text(f.What)+m.words(m.forms(foreign), true), m.Text(f.Do)
		all[i] = f
	}
	return all
}

// Op masks an operation and its id.
func (m *Mask) Op(id string, op cluster.Op) (string, cluster.Op) {
	if op.Reason = m.Text(op.Reason); m == nil || op.Topic == "" || m.may(auth.Topic(op.Topic)) {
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
