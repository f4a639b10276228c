package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/test/clients/agent"
)

// failing is a cluster whose node 3 can be given each fault that makes it refuse clients.
type failing struct {
	*cluster
	toEtcd, fromPeers *relay
	wal, partitions   volume

	topics, groups []string // sorted
}

func startFailing(t *testing.T) *failing {
	f := &failing{cluster: newCluster(t)}
	f.SpawnEtcd(1, "http")
	f.Reserve(3)
	f.toEtcd = startRelay(t, strings.TrimPrefix(f.EtcdURL[0], "http://"))
	f.fromPeers = startRelay(t, f.Peer[2])
	f.wal = mountVolume(t, filepath.Join(f.DataDir(3), "wal"))
	f.partitions = mountVolume(t, filepath.Join(f.DataDir(3), "partitions"))
	program := harness.Binary(t, "raftsman")
	f.AddNode(program, f.DataDir(1))
	f.AddNode(program, f.DataDir(2))
	f.AddNode(program, f.DataDir(3), "--etcd-endpoints", "http://"+f.toEtcd.addr, "--peer-advertise", f.fromPeers.addr)
	f.StartAll()
	f.openClients()
	f.awaitBrokers(t, 1, 2, 3)
	f.startGateway()
	f.change(t)
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: f.topics[0], LeaderEpoch: -1})
	for i := range 10 {
		group := fmt.Sprint("group-", i)
		waitFor(t, "a commit", time.Minute, func() error { return f.adm.CommitAllOffsets(t.Context(), group, offsets) })
		f.groups = append(f.groups, group)
	}
	return f
}

// change has node 1 create a topic, and writes to it. That concerns the metadata, links and files of each node.
func (f *failing) change(t *testing.T) {
	topic := fmt.Sprint("topic-", len(f.topics))
	f.topics = append(f.topics, topic)
	waitFor(t, topic, 2*time.Minute, func() error {
		_, err := f.command(t, "topic", "create", topic, "--partitions", "3", "--replication-factor", "3", "--if-not-exists", "--brokers", f.Kafka[0])
		return err
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	check(t, f.cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 900_000)}).FirstErr())
}

func (f *failing) command(t *testing.T, args ...string) ([]string, error) {
	var stderr output
	cmd := exec.CommandContext(t.Context(), harness.Binary(t, "raftsman"), args...)
	cmd.Env = f.Env
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, stderr.String())
	}
	return strings.Fields(string(out)), nil
}

// awaitBrokers waits until nodes 1 and 2 list just these, and have a leader among them for each partition.
func (f *failing) awaitBrokers(t *testing.T, want ...int32) {
	t.Helper()
	for _, seed := range f.Kafka[:2] {
		waitFor(t, fmt.Sprint("the brokers to be ", want), 3*time.Minute, func() error {
			client := f.Client(kgo.SeedBrokers(seed))
			defer client.Close()
			m, err := kadm.NewClient(client).Metadata(t.Context())
			if got := m.Brokers.NodeIDs(); err == nil && !slices.Equal(got, want) {
				return fmt.Errorf("%s lists %v", seed, got)
			}
			m.Topics.EachPartition(func(p kadm.PartitionDetail) { err = errors.Join(err, p.Err) })
			return err
		})
	}
}

// causes give node 3 a fault until the test ends.
var causes = []struct {
	name, logged string
	begin        func(*testing.T, *failing)
}{
	{"off", "stopping", func(t *testing.T, f *failing) {
		f.Stop(3)
		t.Cleanup(func() { f.Restart(3) })
	}},
	{"outdated metadata", "has not received changes from etcd", func(t *testing.T, f *failing) {
		f.toEtcd.refuse(everything)
		t.Cleanup(func() { f.toEtcd.refuse(nil) })
	}},
	{"new connections fail", "the other nodes cannot send data to it", func(t *testing.T, f *failing) {
		f.fromPeers.refuse(func(hello []byte) bool { return !harness.OpensControl(hello) })
		t.Cleanup(func() { f.fromPeers.refuse(nil) })
	}},
	{"a file hangs", "a call to the file system has not returned", func(t *testing.T, f *failing) { f.partitions.freeze(t) }},
	{"the disk hangs", "the disk hangs", func(t *testing.T, f *failing) { f.wal.freeze(t) }},
}

func TestListingsWithoutANode(t *testing.T) {
	for _, client := range selected() {
		prepare(t, client)
	}
	f := startFailing(t)
	nodeThreeFirst := []string{f.Kafka[2], f.Kafka[0], f.Kafka[1]}
	for _, cause := range causes {
		t.Run(cause.name, func(t *testing.T) {
			f.awaitBrokers(t, 1, 2, 3)
			logged := len(f.Node(3).Output())
			cause.begin(t, f)
			f.change(t)
			waitFor(t, "node 3 to refuse clients for that cause", 3*time.Minute, func() error { return f.refuses(logged, cause.logged) })
			f.awaitBrokers(t, 1, 2)
			for _, client := range selected() {
				f.listWith(t, client, nodeThreeFirst)
			}
			f.listWith(t, "franz-go", []string{f.gateway})
			f.listWithCommands(t, nodeThreeFirst)
			check(t, f.refuses(logged, cause.logged))
		})
	}
	f.awaitBrokers(t, 1, 2, 3)
}

// refuses returns nil if node 3 has closed its port, and has logged a text after a position.
func (f *failing) refuses(position int, text string) error {
	if !strings.Contains(f.Node(3).Output()[position:], text) {
		return fmt.Errorf("it has not logged %q", text)
	}
	conn, err := net.Dial("tcp", f.Kafka[2])
	if err == nil {
		conn.Close()
		return errors.New("its port is open")
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	}
	return err
}

// listWith gives a client one attempt at each listing.
func (f *failing) listWith(t *testing.T, client string, brokers []string) {
	t.Helper()
	for op, want := range map[string][]string{"list_topics": f.topics, "list_groups": f.groups} {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		e, err := do(ctx, client, agent.Job{Op: op, Brokers: brokers})
		cancel()
		if !errors.Is(err, agent.ErrNone) {
			wantListed(t, client+" "+op, e.Names, err, want)
		}
	}
}

func (f *failing) listWithCommands(t *testing.T, brokers []string) {
	t.Helper()
	for noun, want := range map[string][]string{"topic": f.topics, "group": f.groups} {
		words, err := f.command(t, noun, "list", "--brokers", strings.Join(brokers, ","))
		wantListed(t, "raftsman "+noun+" list", words, err, want)
	}
	k := startTools(t, brokers)
	for tool, want := range map[string][]string{"kafka-topics": f.topics, "kafka-consumer-groups": f.groups} {
		r := k.run(tool+" --list", "")
		wantListed(t, tool, strings.Fields(r.Output), r.check(0), want)
	}
}

// wantListed compares those words that are names of the test's topics or groups.
func wantListed(t *testing.T, who string, words []string, err error, want []string) {
	t.Helper()
	names := slices.DeleteFunc(words, func(w string) bool { return !strings.HasPrefix(w, "topic-") && !strings.HasPrefix(w, "group-") })
	slices.Sort(names)
	if err != nil || !slices.Equal(names, want) {
		t.Errorf("%s lists %v, want %v; error: %v", who, names, want, err)
	}
}
