package controller

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// A scene is a model whose raft groups are placed by a script, and report what the script says. Nodes are
// single digits, operations are a, b, c and so on, and the controller's replica ids start at 1000.
type scene struct {
	*shardModel
	reports map[string]groupOptions // by the short name of the raft group
}

// groupOptions describe a raft group. Its first registered node leads, unless Leader or Headless is set.
type groupOptions struct {
	cluster.ShardStatus // Partitions is added to the true number

	N         int   // partitions; by default 1
	Was       int   // nodes before the last change
	Bytes     int64 // of each partition
	Growth    int64 // likewise, if it is not the usual one
	Paused    int32 // the node whose new replica waits for room
	Leader    int32
	Freed     int32 // the node that has removed its replica
	Headless  bool
	Stale     bool // the leader has not seen the placement
	Recovered *cluster.Recovery
}

var sizeWithUnit = regexp.MustCompile(`\b\d+[MG]\b`)

func newScene(t *testing.T, script string) *scene {
	s := &scene{newShardModel(t, 0), map[string]groupOptions{}}
	s.Ops, s.Wishes, s.facts.Written = map[string]cluster.Op{}, map[int32]cluster.NodeWish{}, map[string]time.Time{}
	s.Level.Level, s.ReplicaIDs.Next, s.facts.RebuildDelay, s.facts.Rate = featurelevel.Known, 1000, 10*time.Minute, 100
	script = sizeWithUnit.ReplaceAllStringFunc(script, func(size string) string {
		return fmt.Sprint(int64(s.number(size[:len(size)-1])) << map[byte]int{'M': 20, 'G': 30}[size[len(size)-1]])
	})
	for line := range strings.SplitSeq(script, ";") {
		if words := strings.Fields(line); len(words) > 0 {
			s.do(words[0], words[1:])
		}
	}
	s.tell()
	return s
}

// do runs a command. Those of model.do work too.
func (s *scene) do(command string, args []string) {
	s.Revision++
	switch command {
	case "nodes": // nodes aab: three nodes in two racks
		for i, rack := range args[0] {
			s.say("node %d rack=%c", i+1, rack)
		}
	case "limit": // limit NODES MAX-REPLICAS
		for _, id := range nodesIn(args[0]) {
			n := s.Nodes[id]
			n.MaxReplicas = int(s.number(args[1]))
			s.Nodes[id] = n
		}
	case "disk": // disk NODES CAPACITY ROOM FIELD...
		for _, id := range nodesIn(args[0]) {
			n := s.Nodes[id]
			s.decode(&n, append([]string{"capacity=" + args[1], "room=" + args[2]}, args[3:]...))
			s.Nodes[id] = n
		}
	case "solo", "shard": // solo TOPIC NODES OPTION...: further partitions of the topic
		s.addPartitions(command == "shard", args[0], args[1], args[2:])
	case "set": // set t/0 OPTION...: replaces what the raft group reports
		var o groupOptions
		s.decode(&o, args[1:])
		s.reports[args[0]] = o
	case "facts":
		s.decode(&s.facts, args)
	case "level":
		s.Level.Level = int(s.number(args[0]))
	case "drained", "decommissioned":
		for _, id := range nodesIn(args[0]) {
			s.Wishes[id] = cluster.NodeWish{State: command}
		}
	case "erase": // erase t/0, or s1: the key alone
		op := s.subject(args[0])
		s.Assignments.Delete(op.TP())
		delete(s.Shards, op.Shard)
	case "retired":
		s.Deleted[cluster.ShardID(s.subject(args[0]).Shard).Ref().TombstoneID] = cluster.Tombstone{Deleted: now}
	case "written": // the controller has just written this operation
		s.facts.Written[args[0]] = s.facts.Now
	case "step":
		s.tell()
		s.act()
	case "drain", "undrain", "decommission": // drain NODE FIELD...
		s.submit(command, cluster.Op{Node: s.number(args[0])}, args[1:])
	case "move": // move t/0 NODES FIELD...
		op := s.subject(args[0])
		op.Replicas = nodesIn(args[1])
		s.submit(command, op, args[2:])
	case "transfer":
		s.submit(command, s.subject(args[0]), append(args[2:], "node="+args[1]))
	case "factor":
		s.submit("replication-factor", cluster.Op{Topic: args[0], ReplicationFactor: int16(s.number(args[1]))}, args[2:])
	case "merge":
		s.submit(command, cluster.Op{}, args)
	default:
		s.say("%s %s", command, strings.Join(args, " "))
	}
}

func (s *scene) submit(kind string, op cluster.Op, fields []string) {
	s.decode(&op, fields)
	op.Kind, op.CreateRevision, op.ModRevision = cluster.OpKind(kind), s.Revision, s.Revision
	s.Ops[string(rune('a'+len(s.Ops)))] = op
}

func (s *scene) addPartitions(shared bool, name, nodes string, options []string) {
	o := groupOptions{N: 1}
	s.decode(&o, options)
	placement := func(id cluster.RaftGroupID) cluster.Placement {
		s.reports[short(id)] = o
		on := func(nodes string) (replicas []cluster.Replica) {
			for _, n := range nodesIn(nodes) {
				replicas = append(replicas, cluster.Replica{Node: n, ID: uint64(10*len(s.reports) + int(n)), Incarnation: fmt.Sprint("i", n)})
			}
			return replicas
		}
		p := cluster.Placement{Epoch: 1, Generation: 1, ModRevision: s.Revision, Replicas: on(nodes), Recovered: o.Recovered}
		if o.Was != 0 {
			p.Generation, p.Former = 2, on(fmt.Sprint(o.Was))
		}
		return p
	}
	shard := cluster.RaftGroup{ID: cluster.ShardID(int32(len(s.Shards) + 1)), NextSlot: uint32(o.N + 1)}
	if shared {
		shard.Placement = placement(shard.ID)
		s.Shards[shard.ID.Shard()] = shard
	}
	topic := s.Topics.Get(name)
	topic.ID, topic.ReplicationFactor = name, cmp.Or(topic.ReplicationFactor, int16(len(nodes)))
	for i := range o.N {
		tp, a := cluster.TopicPartition{Topic: name, Partition: topic.Partitions}, cluster.Assignment{TopicID: name}
		if shared {
			a.Shard, a.Slot, a.Placement = shard.ID.Shard(), uint32(i+1), shard.Placement
		} else {
			a.Placement = placement(cluster.SoloID(tp, name))
		}
		topic.Partitions, topic.Placed = tp.Partition+1, tp.Partition+1
		s.Topics.Set(name, topic)
		s.Assignments.Set(tp, a)
	}
}

// tell writes the nodes' status.
func (s *scene) tell() {
	s.Status = map[int32]cluster.NodeStatus{}
	for id := range s.Nodes {
		s.Status[id] = cluster.NodeStatus{Assignments: s.Revision, Shards: map[int32]cluster.ShardStatus{}, Leads: map[string]map[int32]uint64{},
			Lagging: map[string]map[int32][]int32{}, Moving: map[string][]int32{}, Bytes: map[string]map[int32]int64{}, Growth: map[string]map[int32]int64{}}
	}
	for g := range s.RaftGroups() {
		o := s.reports[short(g.ID)]
		for _, r := range g.Replicas {
			if r.Node == o.Paused {
				status := s.Status[r.Node]
				status.Paused = append(status.Paused, r.ID)
				s.Status[r.Node] = status
			}
			if status, up := s.Status[r.Node]; r.Node == o.Freed {
				status.Freed = append(status.Freed, r.ID)
				s.Status[r.Node] = status
			} else if up {
				o.Leader = cmp.Or(o.Leader, r.Node)
			}
		}
		status, up := s.Status[o.Leader]
		if !up || o.Headless {
			continue
		}
		for _, name := range s.PartitionsOf(g.ID) {
			p := s.subject(name)
			if o.Partitions++; status.Leads[p.Topic] == nil {
				status.Leads[p.Topic], status.Lagging[p.Topic], status.Bytes[p.Topic] = map[int32]uint64{}, map[int32][]int32{}, map[int32]int64{}
			}
			status.Leads[p.Topic][p.Partition], status.Lagging[p.Topic][p.Partition], status.Bytes[p.Topic][p.Partition] = 1, o.Lagging, o.Bytes
			if status.Growth[p.Topic] == nil {
				status.Growth[p.Topic] = map[int32]int64{}
			}
			status.Growth[p.Topic][p.Partition] = o.Growth
			if o.Moving { // in descending order, which the controller must not rely on
				status.Moving[p.Topic] = append(status.Moving[p.Topic], p.Partition)
				slices.SortFunc(status.Moving[p.Topic], func(a, b int32) int { return cmp.Compare(b, a) })
			}
		}
		if status.Shards[g.ID.Shard()] = o.ShardStatus; o.Stale {
			status.Assignments = min(status.Assignments, g.ModRevision-1)
			s.Status[o.Leader] = status
		}
	}
}

// decode sets JSON fields from words such as "force" and "lagging=[2,3]".
func (s *scene) decode(into any, words []string) {
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		d := json.NewDecoder(strings.NewReader(fmt.Sprintf("{%q:%s}", key, cmp.Or(value, "true"))))
		d.DisallowUnknownFields()
		if err := d.Decode(into); err != nil {
			s.t.Fatalf("%s: %v", word, err)
		}
	}
}

// subject parses "t/0" or "s1".
func (s *scene) subject(name string) cluster.Op {
	if topic, index, ok := strings.Cut(name, "/"); ok {
		return cluster.Op{Topic: topic, Partition: s.number(index)}
	}
	return cluster.Op{Shard: s.number(name[1:])}
}

func (s *scene) number(text string) int32 {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		s.t.Fatal(err)
	}
	return int32(n)
}

func nodesIn(digits string) (nodes []int32) {
	for _, digit := range digits {
		nodes = append(nodes, digit-'0')
	}
	return nodes
}
