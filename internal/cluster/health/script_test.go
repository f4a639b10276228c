package health

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cluster"
)

// now is the time in all scripts.
var now = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)

// world is a cluster that scripts change line by line.
type world struct {
	in     Input
	silent map[int32]time.Time
	none   map[string]bool    // partitions without a leader
	lag    map[string][]int32 // nodes not in sync
	moves  map[string]bool    // partitions whose former replicas are still members
	met    []cluster.Node
}

func newWorld() *world {
	return &world{
		in: Input{
			Cluster: "default", Self: 1, Now: now, Base: "/raftsman/default/", Endpoints: []string{"http://e:2379"},
			Conditions: map[int32]Condition{}, RebuildDelay: 10 * time.Minute, Disk: Disk{Dir: "/data", Free: 10 << 30, MinFree: 512 << 20},
			Snapshot: Snapshot{View: &cluster.View{
				Source: cluster.SourceEtcd, Nodes: map[int32]cluster.Node{}, Topics: cluster.TopicMap{},
				Assignments: cluster.AssignmentMap{}, Status: map[int32]cluster.NodeStatus{},
				Ops: map[string]cluster.Op{}, Wishes: map[int32]cluster.NodeWish{}, Broken: map[string]string{},
			}},
		},
		silent: map[int32]time.Time{}, none: map[string]bool{}, lag: map[string][]int32{}, moves: map[string]bool{},
	}
}

func (w *world) away(node int32) *time.Time {
	if since, ok := w.silent[node]; ok {
		return &since
	}
	return nil
}

func (w *world) leader(topic, _ string, partition int32) Leader {
	tp := cluster.TopicPartition{Topic: topic, Partition: partition}
	l := Leader{Term: 2}
	a := w.in.View.Assignments.Get(tp)
	for _, r := range a.Replicas {
		if w.away(r.Node) != nil || w.none[tp.String()] {
			continue
		}
		if l.Node == 0 {
			l.Node = r.Node
		}
		if !slices.Contains(w.lag[tp.String()], r.Node) {
			l.InSync = append(l.InSync, r.Node)
		}
	}
	for _, r := range a.Former {
		leaving := !slices.Contains(cluster.NodesOf(a.Replicas), r.Node) && w.moves[tp.String()]
		if leaving && w.away(r.Node) == nil {
			l.InSync = append(l.InSync, r.Node)
		}
	}
	return l
}

// do carries out one line and returns what it prints.
func (w *world) do(t *testing.T, line string) string {
	words := strings.Fields(line)
	opts := map[string]string{}
	var args []string
	for _, word := range words[1:] {
		if k, v, ok := strings.Cut(word, "="); ok {
			opts[k] = v
		} else {
			args = append(args, word)
		}
	}
	v := w.in.View
	switch words[0] {
	case "node":
		id := number(t, args[0])
		v.Nodes[id] = cluster.Node{Node: id, Incarnation: or(opts["inc"], "i"), State: or(opts["state"], cluster.StateReady), HTTP: fmt.Sprintf("n%d:8080", id), Peer: fmt.Sprintf("n%d:7070", id), Version: opts["version"], Rack: opts["rack"], EtcdMember: opts["member"]}
		if flag, value, ok := strings.Cut(opts["flag"], ":"); ok {
			n := v.Nodes[id]
			n.Flags = map[string]string{flag: value}
			v.Nodes[id] = n
		}
		if ms := opts["slow"]; ms != "" {
			n := v.Nodes[id]
			n.SlowDiskMS = int64(number(t, ms))
			v.Nodes[id] = n
		}
		n := v.Nodes[id]
		n.StoreID, n.StoreError = opts["store"], strings.ReplaceAll(opts["store-error"], "_", " ")
		v.Nodes[id], v.TieredStorage.ID = n, or(v.TieredStorage.ID, n.StoreID)
		delete(w.silent, id)
		w.in.Conditions[id] = Condition{}
		w.met = append(w.met, v.Nodes[id])
		if v.Winner == nil {
			v.Winner = &cluster.Candidate{Node: id}
		}
	case "topic": // its replicas go round the nodes
		t2 := cluster.Topic{ID: "id-" + args[0], Partitions: number(t, opts["partitions"]), ReplicationFactor: int16(number(t, opts["rf"]))}
		v.Topics.Set(args[0], t2)
		ids := v.NodeIDList()
		for i := range t2.Partitions {
			a := cluster.Assignment{TopicID: t2.ID, Placement: cluster.Placement{Epoch: 1, Generation: 1, ModRevision: 5}}
			for k := range int(t2.ReplicationFactor) {
				a.Replicas = append(a.Replicas, cluster.Replica{Node: ids[(int(i)+k)%len(ids)], ID: uint64(v.Assignments.Len()*10 + k + 1), Incarnation: "i"})
			}
			if opts["placed"] != "no" {
				v.Assignments.Set(cluster.TopicPartition{Topic: args[0], Partition: i}, a)
			}
		}
	case "silent", "away": // its pings stopped; its registration is gone too
		id := number(t, args[0])
		w.silent[id] = now.Add(-span(t, args[1]))
		if words[0] == "away" {
			delete(v.Nodes, id)
		}
	case "certificate": // a node is secured, with a certificate that is valid so long
		n := v.Nodes[number(t, args[0])]
		n.Security = cluster.NodeSecurity{Expires: now.Add(span(t, args[1])), Plaintext: opts["plaintext"] != "", ReportOnly: opts["report-only"] != ""}
		n.Security.Renewal = cluster.Renewal{Due: n.Security.Expires.Add(-14 * 24 * time.Hour), Expires: n.Security.Expires}
		if n.Security.ReloadError = opts["reload-error"]; opts["due"] != "" {
			n.Security.Renewal = cluster.Renewal{File: "clients.pem", Subject: "CN=clients", Due: now.Add(span(t, opts["due"])), Expires: now.Add(2 * time.Hour)}
		}
		v.Nodes[n.Node] = n
	case "ca-holders":
		v.Security = new(cluster.Security)
		for _, id := range args {
			v.Security.Holders = append(v.Security.Holders, number(t, id))
		}
	case "level":
		v.Level.Level = int(number(t, args[0]))
	case "group-deny":
		w.in.DeniesGroups = true
	case "rotating":
		v.Security = &cluster.Security{Rotating: args[0] == "yes"}
	case "audit-error":
		n := v.Nodes[number(t, args[0])]
		n.Security.AuditError = args[1]
		v.Nodes[n.Node] = n
	case "unregistered":
		delete(v.Nodes, number(t, args[0]))
	case "lag":
		w.lag[args[0]] = append(w.lag[args[0]], number(t, args[1]))
	case "shard": // a topic's partitions are in a shard
		for tp, a := range v.Assignments.All() {
			if tp.Topic == args[0] {
				a.Shard = number(t, args[1])
				v.Assignments.Set(tp, a)
			}
		}
	case "moving", "created": // its leader has not reached its assignment
		topic, i, _ := strings.Cut(args[0], "/")
		tp := cluster.TopicPartition{Topic: topic, Partition: number(t, i)}
		if a, ok := v.Assignments.Lookup(tp); ok && words[0] == "moving" && a.Former == nil {
			a.Former = a.Replicas
			v.Assignments.Set(tp, a)
		}
		w.moves[args[0]] = words[0] == "moving"
		v.Status[1] = cluster.NodeStatus{Node: 1, Moving: map[string][]int32{topic: {number(t, i)}}}
	case "move": // the last replica of a topic's partition 0 goes to a node
		tp := cluster.TopicPartition{Topic: args[0]}
		a := v.Assignments.Get(tp)
		a.Former = slices.Clone(a.Replicas)
		a.Replicas[len(a.Replicas)-1] = cluster.Replica{Node: number(t, args[1]), ID: 999, Incarnation: "i"}
		v.Assignments.Set(tp, a)
	case "raise", "recover": // a topic's partition 0 had only its first replica before
		tp := cluster.TopicPartition{Topic: args[0]}
		a := v.Assignments.Get(tp)
		a.Former = a.Replicas[:1]
		if words[0] == "recover" {
			a.Recovered = new(cluster.Recovery)
		}
		v.Assignments.Set(tp, a)
	case "rollback":
		s := cluster.NodeStatus{Node: number(t, args[0])}
		for _, a := range v.Assignments.All() {
			for _, r := range slices.Concat(a.Replicas, a.Former) {
				if r.Node == s.Node {
					s.RolledBack = append(s.RolledBack, r.ID)
				}
			}
		}
		slices.Sort(s.RolledBack)
		v.Status[s.Node] = s
	case "config":
		topic := v.Topics.Get(args[0])
		topic.Config = opts
		v.Topics.Set(args[0], topic)
	case "split":
		topic, i, _ := strings.Cut(args[0], "/")
		v.Shards = map[int32]cluster.RaftGroup{9: {Split: &cluster.Split{From: 4, At: now.Add(-span(t, args[1])), Partitions: []cluster.SplitPartition{{Topic: topic, Partition: number(t, i)}}}}}
	case "leaderless":
		w.none[args[0]] = true
	case "wish":
		v.Wishes[number(t, args[0])] = cluster.NodeWish{State: args[1]}
	case "forget": // a partition's replicas are elsewhere by now
		for tp, a := range v.Assignments.All() {
			a.Replicas = slices.DeleteFunc(slices.Clone(a.Replicas), func(r cluster.Replica) bool { return r.Node == number(t, args[0]) })
			v.Assignments.Set(tp, a)
		}
	case "etcd":
		since := now.Add(-span(t, args[0]))
		w.in.EtcdAway = &since
	case "source":
		v.Source = strings.TrimPrefix(args[0], "none")
	case "winner":
		v.Winner = nil
		if args[0] != "none" {
			v.Winner = &cluster.Candidate{Node: number(t, args[0])}
		}
	case "frozen":
		v.Frozen = strings.Join(args, " ")
		v.Halt = &cluster.Freeze{Reason: v.Frozen, By: "node 3", Since: now.Add(-time.Hour)}
	case "key":
		v.Broken[args[0]] = strings.Join(args[1:], " ")
	case "foreign-sign":
		v.StoreSigns = cluster.StoreSigns{Foreign: opts["token"], ForeignWriter: opts["writer"]}
	case "paused":
		v.Rebalance.Paused = true
	case "mirror-paused":
		v.Mirrors = map[string]cluster.Mirror{args[0]: {Paused: true}, "running": {}, "promoted": {Paused: true, Promoted: true}}
	case "switch":
		s := cluster.Switch{State: cluster.SwitchState(args[0]), Peer: "west"}
		v.Mirrors = map[string]cluster.Mirror{"east": {Switch: s}, "finished": {Switch: s, Promoted: true}}
	case "delay":
		w.in.RebuildDelay = span(t, args[0])
	case "disk":
		w.disk(t, args, opts)
	case "op":
		w.op(t, args, opts)
	case "condition": // condition 1 {"lost":[2]}
		var c Condition
		if err := json.Unmarshal([]byte(args[1]), &c); err != nil {
			t.Fatal(err)
		}
		for i, p := range c.Problems {
			if p.What == "" { // only the name of its row is given
				row := slices.IndexFunc(jobs.Table, func(k *jobs.Kind) bool { return k.Name == p.Name })
				c.Problems[i].Kind = *jobs.Table[row]
			}
		}
		w.in.Conditions[number(t, args[0])] = c
	case "may-stop":
		var b strings.Builder
		for _, o := range w.input().StopObstacles(number(t, args[0])) {
			fmt.Fprintf(&b, "%s; permanent: %t\n", o.What, o.Permanent)
		}
		return or(b.String(), "yes\n")
	case "startup":
		return fmt.Sprintln(w.input().Startup())
	case "health":
		return w.health()
	default:
		t.Fatalf("unknown line %q", line)
	}
	return ""
}

func (w *world) disk(t *testing.T, args []string, opts map[string]string) {
	d := &w.in.Disk
	d.Stuck, d.Full = slices.Contains(args, "stuck"), slices.Contains(args, "full")
	if opts["sync"] != "" {
		d.Slowest = span(t, opts["sync"])
	}
	if opts["free"] != "" {
		d.Free = int64(number(t, opts["free"])) << 20
	}
}

func (w *world) op(t *testing.T, args []string, opts map[string]string) {
	ago := func(key string) *time.Time {
		if opts[key] == "" {
			return nil
		}
		at := now.Add(-span(t, opts[key]))
		return &at
	}
	op := cluster.Op{
		Kind: cluster.OpKind(opts["kind"]), State: cluster.OpState(opts["state"]), Reason: strings.Join(args[1:], " "), Topic: opts["topic"],
		Created: ago("created"), Started: ago("started"), Finished: ago("finished"), CreateRevision: int64(len(w.in.View.Ops) + 1),
	}
	if opts["node"] != "" {
		op.Node = number(t, opts["node"])
	}
	if done, total, ok := strings.Cut(opts["progress"], "/"); ok {
		op.Progress = &cluster.Progress{Done: int(number(t, done)), Total: int(number(t, total)), EstimateSeconds: 150}
	}
	w.in.View.Ops[args[0]] = op
}

func (w *world) input() *Input {
	v := w.in.View
	w.in.Partitions = Partitions(v, w.leader, func(n int32) bool { return w.away(n) == nil })
	w.in.Nodes = Nodes(v, w.met, w.away, w.in.Partitions)
	w.in.MinInSync = func(topic string) int {
		n, _ := strconv.Atoi(v.Topics.Get(topic).Config["min.insync.replicas"])
		return n
	}
	return &w.in
}

func (w *world) health() string {
	r := Assess(*w.input())
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %d nodes answer, %d partitions of %d topics\n", r.State, r.Nodes, r.Partitions, r.Topics)
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "%s %s: %s", f.Severity, f.Kind, f.What)
		if f.Since != nil {
			fmt.Fprintf(&b, " (for %s)", units.Span(now.Sub(*f.Since)))
		}
		fmt.Fprintf(&b, "\n\tdo: %s\n", f.Do)
		if len(f.Nodes)+len(f.Partitions)+len(f.Keys)+len(f.Ops) > 0 {
			fmt.Fprintf(&b, "\tof: %v\n", slices.Concat(texts(f.Nodes), f.Partitions, f.Keys, f.Ops))
		}
	}
	return b.String()
}

func texts(ns []int32) (out []string) {
	for _, n := range ns {
		out = append(out, fmt.Sprintf("node-%d", n))
	}
	return out
}

func or(a, b string) string {
	if a == "" {
		return b
	}
	return a
}

func number(t *testing.T, s string) int32 {
	t.Helper()
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil {
		t.Fatal(err)
	}
	return int32(n)
}

func span(t *testing.T, s string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(s)
	if err != nil {
		t.Fatal(err)
	}
	return d
}
