//go:build system

package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// Each of these topics is copied by a mirror of the same name.
var (
	mirroredLog = place{"mirrored", 0}
	promotedLog = place{"promoted", 0}
)

// States of a mirror.
const (
	mirrorRunning  = "running"
	mirrorPromoted = "promoted"
)

// mirroredGroup commits at the source.
const mirroredGroup = "at-source"

// startSource starts the cluster that mirrors copy.
func (u *upgrade) startSource() {
	u.t.Helper()
	u.source = &upgrade{released: u.released, want: newStoredState()}
	u.source.cluster = clusterSpec{nodes: 1, ttl: steadyLease, program: u.released, flags: func(int) []string {
		return []string{"--offsets-topic-partitions", "1"}
	}}.start(u.t)
	u.source.Node(1).Name = "source"
}

// upgradeSource restarts the source with bin/raftsman, and raises its feature level.
func (u *upgrade) upgradeSource() {
	u.t.Helper()
	p := u.source.Node(1)
	u.source.stop(1)
	p.Args[0] = u.current
	u.source.Restart(1)
	u.source.retryCLI(u.current, "cluster", "level", "--raise")
}

// createMirrors starts a source and both mirrors.
func (u *upgrade) createMirrors() {
	u.t.Helper()
	u.startSource()
	for _, at := range []place{mirroredLog, promotedLog} {
		u.createMirror(at, "--topics", at.topic)
	}
}

// createMirror fills a topic at the source, and copies it with a mirror of the same name.
func (u *upgrade) createMirror(at place, flags ...string) {
	u.t.Helper()
	u.source.retryCLI(u.released, "topic", "create", at.topic, "--if-not-exists", "--partitions", "1", "--replication-factor", "1")
	u.want.mirrors[at] = mirrorRunning
	u.produce(at, kgo.ZstdCompression(), u.batches(3, time.Hour)...)
	u.addMirror(at.topic, append(flags, "--replication-factor", "3")...)
	u.noteMirroredTopic(at.topic)
}

func (u *upgrade) addMirror(name string, flags ...string) {
	u.t.Helper()
	u.eventually("the mirror "+name, func() error {
		out, err := u.cli(u.released, append([]string{"mirror", "create", name, "--from", u.source.Kafka[0]}, flags...)...)
		if err != nil && !strings.Contains(out, "mirror exists") {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	})
}

// noteMirroredTopic adds a topic to u.want, with the configurations that its mirror has set.
func (u *upgrade) noteMirroredTopic(name string) {
	u.t.Helper()
	topic := storedTopic{id: u.topicID(name), partitions: 1, configs: map[string]string{}}
	u.admin("the configurations of "+name, func(ctx context.Context, admin *kadm.Client) error {
		described, err := admin.DescribeTopicConfigs(ctx, name)
		got, missing := described.On(name, nil)
		for _, c := range got.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				topic.configs[c.Key] = c.MaybeValue()
			}
		}
		return errors.Join(err, missing, got.Err)
	})
	u.want.topics[name] = topic
}

// writeMirrored adds records to each mirror's topic, and waits until the mirror of mirroredLog has
// copied its records and a group's offset.
func (u *upgrade) writeMirrored() {
	u.t.Helper()
	for at := range u.want.mirrors {
		u.produce(at, kgo.Lz4Compression(), u.batches(1, time.Hour)...)
	}
	want := storedOffset{u.want.logs[mirroredLog].end - 3, "from the source"}
	u.source.commit(mirroredGroup, mirroredLog, want.offset, want.metadata)
	u.admin("a mirrored offset", func(ctx context.Context, admin *kadm.Client) error {
		fetched, err := admin.FetchOffsets(ctx, mirroredGroup)
		if got, _ := fetched.Lookup(mirroredLog.topic, mirroredLog.partition); err == nil && got.At != want.offset {
			return fmt.Errorf("got %+v, want %d", got, want.offset)
		}
		return err
	})
	u.want.offsets[groupPartition{mirroredGroup, mirroredLog}] = want
}

// checkSwitchRefused tries a switch at a feature level that has mirrors but no switches. The refusal must
// change no mirror, and the source's next records and offsets must be copied.
func (u *upgrade) checkSwitchRefused() {
	u.t.Helper()
	const pattern = "this cluster: .*needs feature level"
	if !u.hasLevel6() || u.releasedLevel >= featurelevel.Switches {
		return
	}
	mirrors := func() string {
		return u.etcdctl("get", "--prefix", keyBase+"mirrors/") + u.source.etcdctl("get", "--prefix", keyBase+"mirrors/")
	}
	before := mirrors()
	out, err := u.cli(u.current, "mirror", "switch", mirroredLog.topic, "--source-http", u.source.HTTP[0])
	if exit := (*exec.ExitError)(nil); !errors.As(err, &exit) || exit.ExitCode() != exitcode.Refused || !regexp.MustCompile(pattern).MatchString(out) {
		u.t.Fatalf("the switch must be refused with %q: %v\n%s", pattern, err, out)
	}
	if after := mirrors(); after != before {
		u.t.Fatalf("a refused switch has changed the mirrors from\n%s\nto\n%s", before, after)
	}
	u.writeMirrored()
	u.checkMirrors("after a refused switch")
	u.step("a switch is refused: %s", lastLine(out))
}

// promote ends a mirror, and writes to its topic on both clusters. The source's records must never arrive.
func (u *upgrade) promote(program string, at place) {
	u.t.Helper()
	u.checkLog("before the promotion", at, readUncommitted, u.want.logs[at]) // so --force loses nothing
	u.retryCLI(program, "mirror", "promote", at.topic, "--force")
	u.want.mirrors[at] = mirrorPromoted
	u.source.produce(at, kgo.NoCompression(), u.batches(2, time.Hour)...)
	u.produce(at, kgo.NoCompression(), u.batches(1, time.Hour)...)
}

// checkMirrors checks the state of each mirror and its partition, and that a copy refuses producers.
func (u *upgrade) checkMirrors(when string) {
	u.t.Helper()
	for at, state := range u.want.mirrors {
		partitionState := report.Promoted
		if state == mirrorRunning {
			partitionState = report.Copying
			if err := u.sendBatch(at.topic, testcluster.Batch(nil, "refused")); !errors.Is(err, kerr.PolicyViolation) {
				u.t.Fatalf("%s: a producer of %v got %v, want POLICY_VIOLATION", when, at, err)
			}
		}
		u.eventually(when+": the mirror of "+at.topic, func() error {
			var got report.Mirror
			page := u.page(1, "/mirrors/"+at.topic)
			if json.Unmarshal([]byte(page), &got) != nil || got.State != state || got.States[partitionState] != 1 || got.Missed != 0 {
				return fmt.Errorf("got %s, want a %s mirror with a %s partition", page, state, partitionState)
			}
			return nil
		})
	}
}
