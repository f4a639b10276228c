//go:build system

package system

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// The nodes of TestFindingsAcrossVersions.
const observerNode, faultyNode = 1, 2

// TestFindingsAcrossVersions checks that, in a cluster of the previous release and bin/raftsman, each reports the
// other's failing store, halted mirror and blocked dead letters, and stops once they are corrected. The partitions
// have their only replica on the faulty node, so the observer can learn of the problems only from that.
func TestFindingsAcrossVersions(t *testing.T) {
	t.Parallel()
	r := findRelease(t, previousRelease(t))
	t.Run("release-observes", func(t *testing.T) { testFindings(t, r, faultyNode) })
	t.Run("current-observes", func(t *testing.T) { testFindings(t, r, observerNode) })
}

// A plantedProblem is what health must say about a fault, and how to end that.
type plantedProblem struct {
	kind       string
	partitions []string // that the release lists; a later version may add some
	says       []string // the subjects and the cause
	correct    func()
}

func testFindings(t *testing.T, r releasedBinary, upgraded int) {
	t.Parallel()
	u := &upgrade{released: r.program, current: harness.Binary(t, "raftsman"), tierDir: t.TempDir(), began: time.Now(), want: newStoredState()}
	u.cluster = clusterSpec{nodes: 2, ttl: steadyLease, program: r.program, flags: func(int) []string {
		return []string{"--tiered-storage", u.tierDir, "--offsets-topic-partitions", "1", "--auto-create-topics=false"}
	}}.start(t)
	u.retryCLI(u.released, "cluster", "rebalance", "pause")
	u.stop(upgraded)
	u.Node(upgraded).Args[0] = u.current
	u.Node(upgraded).MustStart()
	waitFor(t, "the upgraded node", upgradeTimeout, func() bool { return u.isReady(upgraded) })

	problems := []plantedProblem{u.failUploads(), u.haltMirror(), u.blockLetters()}
	for _, p := range problems {
		for _, id := range []int{faultyNode, observerNode} {
			u.eventually(fmt.Sprintf("%s on node %d (%s)", p.kind, id, u.version(u.Node(id))), func() error {
				f, err := u.finding(id, p.kind)
				if err == nil {
					err = p.compare(f)
				}
				if err == nil && id == observerNode {
					u.step("%s reports %s: %s", u.version(u.Node(id)), f.Kind, f.What)
				}
				return err
			})
		}
	}
	for _, p := range problems {
		p.correct()
	}
	for _, p := range problems {
		u.eventually("the end of "+p.kind, func() error {
			if f, err := u.finding(observerNode, p.kind); !errors.Is(err, errNoFinding) {
				return errors.Join(err, fmt.Errorf("got %+v", f))
			}
			return nil
		})
	}
}

var errNoFinding = errors.New("no such finding")

// finding returns a node's finding of one kind.
func (u *upgrade) finding(id int, kind string) (health.Finding, error) {
	var r health.Report
	page := u.page(id, "/health.json")
	if err := json.Unmarshal([]byte(page), &r); err != nil || r.Node != int32(id) || r.Nodes != len(u.Nodes) {
		return health.Finding{}, fmt.Errorf("no report of node %d about all nodes: %s", id, page)
	}
	if i := slices.IndexFunc(r.Findings, func(f health.Finding) bool { return f.Kind == kind }); i >= 0 {
		return r.Findings[i], nil
	}
	return health.Finding{}, fmt.Errorf("%w in %s", errNoFinding, page)
}

func (p plantedProblem) compare(f health.Finding) error {
	unsaid := slices.ContainsFunc(p.says, func(text string) bool { return !strings.Contains(f.What, text) })
	unlisted := slices.ContainsFunc(p.partitions, func(name string) bool { return !slices.Contains(f.Partitions, name) })
	if unsaid || unlisted || f.Severity != health.Degraded || f.Do == "" || !slices.Equal(f.Nodes, []int32{faultyNode}) {
		return fmt.Errorf("got %+v, want a degraded finding with a remedy, about node %d and the partitions %v, that says %q", f, faultyNode, p.partitions, p.says)
	}
	return nil
}

// createOnFaulty creates a topic whose only replica is on the faulty node.
func (u *upgrade) createOnFaulty(at place, configs ...string) {
	u.t.Helper()
	args := []string{"topic", "create", at.topic, "--if-not-exists", "--partitions", "1", "--replication-factor", "1"}
	for _, c := range configs {
		args = append(args, "--config", c)
	}
	u.retryCLI(u.released, args...)
	u.moveToFaulty(at)
}

func (u *upgrade) moveToFaulty(at place) {
	u.t.Helper()
	u.want.topics[at.topic] = storedTopic{id: u.topicID(at.topic)}
	u.retryCLI(u.released, "partition", "move", at.String(), "--to", fmt.Sprint(faultyNode))
}

// failUploads puts a file where the store needs a topic's directory.
func (u *upgrade) failUploads() plantedProblem {
	u.t.Helper()
	var markers []string
	waitFor(u.t, "the store's marker", upgradeTimeout, func() bool {
		markers, _ = filepath.Glob(filepath.Join(u.tierDir, "*", "store"))
		return len(markers) == 1
	})
	u.createOnFaulty(tieredLog, fmt.Sprint("segment.bytes=", upgradeSegmentBytes), "remote.storage.enable=true")
	obstacle := filepath.Join(filepath.Dir(markers[0]), uuid.UUID(u.want.topics[tieredLog.topic].id).String())
	if err := os.WriteFile(obstacle, nil, 0o600); err != nil {
		u.t.Fatal(err)
	}
	u.produce(tieredLog, kgo.NoCompression(), oversizedBatch(upgradeSegmentBytes), oversizedBatch(upgradeSegmentBytes))
	return plantedProblem{"tiered-uploads-failing", []string{tieredLog.String()}, []string{tieredLog.String(), "not a directory"}, func() {
		if err := os.Remove(obstacle); err != nil {
			u.t.Fatal(err)
		}
	}}
}

// haltMirror replaces a mirrored topic at the source by another of the same name.
func (u *upgrade) haltMirror() plantedProblem {
	u.t.Helper()
	const name = "standby"
	u.startSource()
	create := []string{"topic", "create", mirroredLog.topic, "--if-not-exists", "--partitions", "1", "--replication-factor", "1"}
	u.source.retryCLI(u.released, create...)
	u.source.produce(mirroredLog, kgo.NoCompression(), u.batches(1, time.Hour)...)
	u.addMirror(name, "--topics", mirroredLog.topic, "--replication-factor", "1")
	u.moveToFaulty(mirroredLog)
	u.eventually("the mirror's copy", func() error {
		got, _, err := u.readReplica(faultyNode, mirroredLog, 0, readUncommitted)
		return errors.Join(err, got.diff(u.source.want.logs[mirroredLog]))
	})
	u.source.deleteTopic(mirroredLog.topic)
	u.source.retryCLI(u.released, create...)
	return plantedProblem{"mirror-halted", []string{mirroredLog.String()}, []string{name, mirroredLog.String(), "source"}, func() {
		u.retryCLI(u.released, "mirror", "promote", name, "--force")
	}}
}

// blockLetters rejects a job of a group whose dead-letter topic does not exist.
func (u *upgrade) blockLetters() plantedProblem {
	u.t.Helper()
	u.createOnFaulty(jobsLog)
	u.produce(jobsLog, kgo.NoCompression(), u.batches(1, time.Hour)...)
	attempt, name := 0, ""
	u.eventually("a rejected job", func() error {
		attempt++
		name = fmt.Sprint("workers-", attempt)
		u.retryCLI(u.released, "group", "config", "set", name, config.DeadLetterTopic+"="+blockedTopic)
		u.retryCLI(u.released, "group", "reset", name, "--share", "--topic", jobsLog.topic, "--to", "start", "--execute")
		return u.acknowledge(name, map[int64]int8{0: share.Reject}, 1)
	})
	return plantedProblem{"dead-letters-blocked", nil, []string{"workers-", "1 dead letter", jobsLog.String(), blockedTopic}, func() {
		u.retryCLI(u.released, "topic", "create", blockedTopic, "--if-not-exists", "--replication-factor", "1", "--config", config.DeadLetterOptIn+"=true")
	}}
}
