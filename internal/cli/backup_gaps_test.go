package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestBackupNamesGaps(t *testing.T) {
	clitest.ClearEnv(t)
	ctx, c := t.Context(), testcluster.Start(t, 1, nil)
	t.Setenv("RAFTSMAN_BROKERS", c.Brokers()[0])
	t.Setenv("RAFTSMAN_HTTP", c.Member(1).Node.HTTPAddr())
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	run := func(line string, want int, says ...string) {
		out, errs, code := typed(ctx, "backup "+line)
		for _, text := range says {
			if code != want || !strings.Contains(out+errs, text) {
				t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", line, code, want, text, out, errs)
			}
		}
	}
	// overtake trims a topic that needs two fetches, while the rate limit delays the second.
	overtake := func(topic, policy, flags string, want int) (dir string) {
		dir = t.TempDir()
		adm := kadm.NewClient(client)
		expect.That(adm.CreateTopic(ctx, 1, 1, map[string]*string{"cleanup.policy": &policy}, topic)).Is(t, expect.Any, nil)
		for i := range byte(5) {
			expect.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte{i}, Value: make([]byte, 900_000)}).FirstErr())
		}
		var creating sync.WaitGroup
		defer creating.Wait()
		creating.Go(func() {
			run(fmt.Sprintf("create %s --quiet --no-groups --rate 600000 %s %s", dir, topic, flags), want, "complete-with-gaps", topic+"/0 offsets ")
		})
		testwait.True(t, "the plan", func() bool {
			plans, _ := filepath.Glob(filepath.Join(dir, "backups", "*", "plan-*.json"))
			return len(plans) > 0
		})
		var trim kadm.Offsets
		trim.Add(kadm.Offset{Topic: topic, At: 5})
		expect.That(adm.DeleteRecords(ctx, trim)).Is(t, expect.Any, nil)
		return dir
	}
	expect.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "quiet"}).FirstErr())
	overtake("emptied", "compact,delete", "--accept-loss", exitcode.Failed)
	overtake("accepted", "delete", "quiet --accept-loss", 0)
	dir := overtake("busy", "delete", "quiet", exitcode.Failed)
	backups, err := os.ReadDir(filepath.Join(dir, "backups"))
	expect.NoError(t, err)
	restore, byID := "restore "+dir+" busy --rename busy=copy", " --id "+backups[0].Name()
	run(restore, exitcode.Refused, "it lacks records of busy", byID)
	for _, line := range []string{"list " + dir, "verify " + dir + " --accept-loss", restore + byID} {
		run(line, 0, "busy/0 offsets ", " to 4")
		run(line+" -o json", 0, `"whole": false`, `"next_offset": 5`)
	}
	run("list "+dir+" -o json", 0, `"state": "complete"`)
	run("verify "+dir, exitcode.Refused, "busy/0 offsets ", "--accept-loss")
	run("prune "+dir+" --keep-last 1", 0, "lacks records")
}

func TestNewestBackupDoesNotStandForTheOthers(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 1, nil)
	t.Setenv("RAFTSMAN_BROKERS", c.Brokers()[0])
	dir := t.TempDir()
	expectLine(t, 0, "a\n", "produce payments")
	full := strings.Fields(strings.Split(expectLine(t, 0, "", "backup create "+dir), "\n")[1])[0]
	objects, _ := filepath.Glob(filepath.Join(dir, "data", "*", "*", "*"))
	expectLine(t, 0, "a\n", "produce orders")
	expectLine(t, 0, "", "backup create "+dir+" orders")

	expectLine(t, exitcode.Refused, "", "backup restore "+dir, "--id "+full+" also has payments")
	expectLine(t, 0, "", "backup restore "+dir+" orders --rename orders=copy")
	expectLine(t, 0, "", "backup verify "+dir, full)
	expect.NoError(t, os.Remove(objects[0]))
	expectLine(t, exitcode.Refused, "", "backup verify "+dir, full+" damaged")
}
