//go:build system

package system

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// switchedLog has records that were written at the source, and others that were written here. The mirrors
// of both clusters have its name.
var switchedLog = place{"switched", 0}

// switchedGroup commits while this cluster is the primary.
const switchedGroup = "across-switches"

// createSwitched mirrors a topic by a pattern, which also matches one that is excluded.
func (u *upgrade) createSwitched() {
	u.t.Helper()
	excluded := switchedLog.topic + "-excluded"
	u.source.retryCLI(u.released, "topic", "create", excluded, "--if-not-exists", "--partitions", "1", "--replication-factor", "1")
	u.createMirror(switchedLog, "--topics", switchedLog.topic+"*", "--exclude", excluded)
	u.want.absent = append(u.want.absent, excluded)
}

// switchThereAndBack makes this cluster the primary, writes to it, and makes it the standby again.
// Each cluster must continue the other's log without copying it again.
func (u *upgrade) switchThereAndBack(program string) {
	u.t.Helper()
	name := switchedLog.topic
	u.retryCLI(program, "mirror", "switch", name, "--source-http", u.source.HTTP[0], "--reverse-name", name)
	u.want.mirrors[switchedLog] = mirrorPromoted
	u.produce(switchedLog, kgo.NoCompression(), u.batches(1, time.Hour)...)
	u.commit(switchedGroup, switchedLog, u.want.logs[switchedLog].end-1, "between two switches")

	u.source.retryCLI(program, "mirror", "switch", name, "--source-http", u.HTTP[0])
	u.want.mirrors[switchedLog] = mirrorRunning
	u.produce(switchedLog, kgo.NoCompression(), u.batches(1, time.Hour)...)
	u.checkLog("after a switch back", switchedLog, readUncommitted, u.want.logs[switchedLog])
	u.source.checkLog("after a switch back", switchedLog, readUncommitted, u.want.logs[switchedLog])
	u.noteMirroredTopic(name) // a switch stores all copied settings
	u.eventually("a later generation of "+name, func() error {
		var got report.Mirror
		if err := u.cliJSON(program, &got, "mirror", "status", name, "--partitions"); err != nil {
			return err
		}
		if len(got.Topics) != 1 || len(got.Topics[0].Partitions) != 1 || got.Topics[0].Partitions[0].Generation <= u.want.generation {
			return fmt.Errorf("got %+v, want one partition after generation %d", got, u.want.generation)
		}
		u.want.generation = got.Topics[0].Partitions[0].Generation
		return nil
	})
	u.step("%v is switched there and back, and has generation %d", switchedLog, u.want.generation)
}
