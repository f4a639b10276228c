//go:build system

package system

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// trouble is a cluster with a load and a reader, to which something happens.
type trouble struct {
	*cluster
	t     *testing.T
	load  *load
	read  *reading
	marks []int // how much each node had logged when it began
	since time.Time
}

func newTrouble(t *testing.T, c *cluster) *trouble {
	t.Helper()
	x := &trouble{cluster: c, t: t}
	c.createWith("numbers", "--replication-factor", "3")
	c.createWith("side", "--partitions", "4", "--replication-factor", "3")
	x.load, x.read = startLoad(t, c.Kafka, "numbers"), startReading(t, c.Kafka, "numbers")
	x.load.goesOn(t)
	x.read.goesOn(t, x.load)
	x.begin()
	return x
}

// begin is when the trouble begins: what the nodes have logged before does not count.
func (x *trouble) begin() { x.marks, x.since = x.cluster.marks(), time.Now() }

// serves checks that records are written and read, by clients old and new.
func (x *trouble) serves() {
	x.t.Helper()
	x.load.goesOn(x.t)
	x.read.goesOn(x.t, x.load)
	for id := range x.Nodes {
		x.newClients(id+1, "side")
	}
}

// endures serves for a time.
func (x *trouble) endures(d time.Duration) {
	x.t.Helper()
	at := time.Now()
	waitFor(x.t, "the time of the trouble to pass", d+30*time.Second, func() bool { return time.Since(at) > d })
	x.serves()
}

// changes asks a node for a new topic: it works, or fails in a way that clients
// try again.
func (x *trouble) changes(node int, topic string) {
	x.t.Helper()
	message, code := x.tryCreate(node, topic)
	if code != nil && (!retriable(code) || message == "") {
		x.t.Errorf("node %d answers the wish for a new topic with %v %q", node, code, message)
	}
	x.t.Logf("a new topic meanwhile: %v %s", code, message)
}

// mended checks that topics can be created again.
func (x *trouble) mended(topic string) {
	x.t.Helper()
	for id := range x.Nodes {
		waitFor(x.t, fmt.Sprintf("node %d to create a topic", id+1), 60*time.Second, func() bool {
			message, code := x.tryCreate(id+1, topic)
			if code != nil && !retriable(code) && !errors.Is(code, kerr.TopicAlreadyExists) {
				x.t.Fatalf("node %d: %v: %s", id+1, code, message)
			}
			return code == nil || errors.Is(code, kerr.TopicAlreadyExists)
		})
	}
	waitFor(x.t, "a leader of "+topic, 30*time.Second, func() bool { return x.leader(topic, 0) > 0 })
	x.serves()
}

// finish checks that nothing acknowledged was lost.
func (x *trouble) finish() {
	x.t.Helper()
	x.t.Logf("longest time without an acknowledgement: %v", x.load.longestGap(x.since).Round(time.Millisecond))
	x.load.finish(x.t)
	x.read.finish(x.t, x.load)
	x.load.verify(x.t, x.Kafka)
}

var logMessage = regexp.MustCompile(`level=(WARN|ERROR) msg=("(?:[^"\\]|\\.)*"|\S+)`)

// quiet checks that no node has repeated itself: no warning or error came more
// often than most. It returns what each said since the beginning.
func (x *trouble) quiet(most int) (said []string) {
	x.t.Helper()
	for i, p := range x.Nodes[:len(x.marks)] {
		out := p.Output()[x.marks[i]:]
		said = append(said, out)
		times := map[string]int{}
		for _, m := range logMessage.FindAllStringSubmatch(out, -1) {
			times[m[2]]++
		}
		for message, n := range times {
			if n > most/2 {
				x.t.Logf("%s said %d times %s", p.Name, n, message)
			}
			if n > most {
				x.t.Errorf("%s said %d times %s", p.Name, n, message)
			}
		}
	}
	return said
}

// once checks that each node has said something exactly once since the beginning.
func (x *trouble) once(what ...string) {
	x.t.Helper()
	for i, p := range x.Nodes {
		n := 0
		for line := range strings.SplitSeq(p.Output()[x.marks[i]:], "\n") {
			if !slices.ContainsFunc(what, func(s string) bool { return !strings.Contains(line, s) }) {
				n++
			}
		}
		if n != 1 {
			x.t.Errorf("%s said %d times %q", p.Name, n, what)
		}
	}
}

// value is what a key holds.
func (x *trouble) value(key string) string {
	x.t.Helper()
	return strings.TrimSuffix(x.etcdctl("get", "--print-value-only", "/raftsman/default/"+key), "\n")
}

// hasLogged waits until every node has said something since the beginning.
func (x *trouble) hasLogged(what string) {
	x.t.Helper()
	for i, p := range x.Nodes {
		waitFor(x.t, fmt.Sprintf("%s to say %q", p.Name, what), 30*time.Second, func() bool {
			return strings.Contains(p.Output()[x.marks[i]:], what)
		})
	}
}

// lease is that under which a node is registered, in hex, or "".
func (c *cluster) lease(node int) string {
	c.t.Helper()
	fields := c.etcdctl("get", fmt.Sprintf("/raftsman/default/nodes/%d", node), "-w", "fields")
	_, rest, ok := strings.Cut(fields, `"Lease" : `)
	if !ok {
		return ""
	}
	var id int64
	if _, err := fmt.Sscan(rest, &id); err != nil {
		c.t.Fatalf("no lease in\n%s", fields)
	}
	return fmt.Sprintf("%016x", id)
}

// revokeLease revokes the one that a node has: by the time that it is asked for, the node
// may have another.
func (c *cluster) revokeLease(node int) (revoked string) {
	c.t.Helper()
	waitFor(c.t, "a lease to revoke", 30*time.Second, func() bool {
		revoked = c.lease(node)
		return revoked != "" && strings.Contains(c.tryEtcdctl("", "lease", "revoke", revoked), "revoked")
	})
	return revoked
}
