//go:build system

package system

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/switchover"
)

const (
	drillPartitions = 4 // of each topic
	drillTimeout    = 10 * time.Minute
)

// TestSwitchDrill switches two secured clusters there and back three times under load.
// Records, offsets and ACLs must follow, and mirrors must fetch less than 1% of the history again.
// RAFTSMAN_HISTORY_MIB is the size of their tiered topic. It logs the times without writes, and asserts none.
func TestSwitchDrill(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir()) // for named profiles
	size, credentials := fromEnv("RAFTSMAN_HISTORY_MIB", 16)*mebi, t.TempDir()
	east, west := startDrillSite(t, "east", credentials), startDrillSite(t, "west", credentials)
	east.createApplication(size)
	app := newDrillApp(t)
	app.fill(east, size)
	east.until("a compaction", func() error {
		if east.total("raftsman_compaction_reclaimed_bytes_total") == 0 {
			return errors.New("nothing was reclaimed")
		}
		return nil
	})
	east.awaitEviction()
	west.admin("mirror", "create", "east", "--from", strings.Join(east.Kafka, ","), "--credentials", "east", "--acls", "--config", "remote.storage.enable=true", "--config", "local.retention.bytes=1")
	west.awaitCopyOf(east)
	west.awaitEviction()
	history := east.fetchedHistory()
	if history < int64(size) {
		t.Fatalf("the metrics show %d bytes for the first copy of %d", history, size)
	}

	app.restart(east)
	app.awaitProgress()
	primary, standby, flags := east, west, []string{"--reverse-name", "west", "--reverse-credentials", "west"}
	for n := 1; n <= 6; n++ {
		primary.replaceGuest(n)
		if n > 4 {
			app.abandonTransaction(primary)
		}
		app.expectErrors()
		began := time.Now()
		reported := standby.takeOver(primary, flags, func() { app.restart(standby) })
		took := time.Since(began).Seconds()
		app.awaitProgress()
		t.Logf("switch %d, to %s: the command took %.1f s, and reports %.1f s without writes; the clients paused for: %s", n, standby.name, took, reported, app.pauses())
		east.checkGuest(n)
		west.checkGuest(n)
		primary, standby, flags = standby, primary, nil
	}
	app.finish(east)
	west.awaitCopyOf(east)

	written := app.historyBytes.Load()
	again := east.fetchedHistory() + west.fetchedHistory() - history - written
	t.Logf("the mirrors fetched %d bytes of history, %d new ones, and %d again (%.4f%%)", history, written, again, 100*float64(again)/float64(history))
	if again >= history/100 {
		t.Error("1% or more of the history was copied again")
	}
	for _, s := range []drillSite{east, west} {
		s.awaitEviction()
		app.checkRecords(s)
	}
	east.admin("mirror", "status", "west") // it fails for late records
	west.admin("mirror", "status", "east")
}

// A drillSite is a secured cluster of three nodes. Its profile, and the other cluster's mirror and credentials, have its name.
type drillSite struct {
	*site
	name string
}

func startDrillSite(t *testing.T, name, credentials string) drillSite {
	t.Helper()
	s, flags := drillSite{newSite(t, 3), name}, []string{"--tiered-storage", t.TempDir(), "--mirror-credentials-dir", credentials}
	for i, p := range s.Nodes {
		p.Name = fmt.Sprint(name, "-", i+1)
	}
	s.up(1, append(flags, "--bootstrap", "--secure")...)
	s.up(2, s.joining(1, flags...)...)
	s.up(3, s.joining(1, flags...)...)
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2, 3)
	s.admin("profile", "create", name, "--from-file", s.data(1, "client", "profile.yaml"))
	for _, user := range []string{"app", "mirror"} {
		if _, err := s.try("password-of-"+user, "user", "create", user, "--password-stdin"); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range manualCommands(t, "standby.md", "Secured clusters") {
		if args := strings.Fields(strings.ReplaceAll(line, "'", "")); args[1] == "acl" {
			s.admin(args[1:]...)
		}
	}
	writeText(t, credentials+"/"+name+".yaml",
		fmt.Sprintf("brokers: %s\nca: %s\nuser: mirror\npassword: password-of-mirror\n", strings.Join(s.Kafka, ","), s.adminProfile().CA))
	return s
}

// createApplication creates the topics, rights and settings that the other cluster gets only from its mirror.
func (s drillSite) createApplication(size int) {
	s.t.Helper()
	s.admin("acl", "create", "--allow", "User:app", "--topic", strings.Join(drillTopics, ","), "--operation", "read,write")
	s.admin("acl", "create", "--allow", "User:app", "--group", "app-", "--transactional-id", "app-", "--prefixed", "--operation", "all")
	s.admin("group", "config", "set", "app-workers", "share.auto.offset.reset=earliest")
	segments := func(size int) string { return fmt.Sprint("--config=segment.bytes=", size/drillPartitions/8) }
	settings := map[string][]string{
		"history": {segments(size), "--config=remote.storage.enable=true", "--config=local.retention.bytes=1"},
		"state":   {segments(size / stateShare), "--config=cleanup.policy=compact", "--config=min.cleanable.dirty.ratio=0.2"},
	}
	for _, topic := range drillTopics {
		s.until("topic "+topic, func() error { // a node may not have registered the store yet
			_, err := s.try("", append([]string{"topic", "create", topic, "--if-not-exists", "--replication-factor", "3", "--partitions", fmt.Sprint(drillPartitions)}, settings[topic]...)...)
			return err
		})
	}
}

// takeOver runs the switch, and calls restart when the command says so. It returns the reported seconds without writes.
func (s drillSite) takeOver(primary drillSite, flags []string, restart func()) float64 {
	s.t.Helper()
	ctx, cancel := contextOf(s.t, 3*time.Minute)
	defer cancel()
	var out bytes.Buffer
	cmd, began := s.adminCommand(ctx, append([]string{"mirror", "switch", primary.name, "--source-profile", primary.name, "-o", "json"}, flags...)...), time.Now()
	cmd.Stdout = &out
	progress, err := cmd.StderrPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		s.t.Fatal(err)
	}
	for lines := bufio.NewScanner(progress); lines.Scan(); {
		if s.t.Logf("%5.1f s  %s", time.Since(began).Seconds(), lines.Text()); strings.Contains(lines.Text(), "restart the clients") {
			restart()
		}
	}
	var result switchover.Result
	if err := cmd.Wait(); err != nil || json.Unmarshal(out.Bytes(), &result) != nil || result.ReadOnlySeconds == nil || result.Partitions != len(drillTopics)*drillPartitions {
		s.t.Fatalf("the switch to %s: %v\n%s", s.name, err, &out)
	}
	return *result.ReadOnlySeconds
}

// replaceGuest grants a right just before switch n, and revokes the one from the switch before.
func (s drillSite) replaceGuest(n int) {
	s.t.Helper()
	s.admin("acl", "create", "--allow", fmt.Sprint("User:guest-", n), "--topic", "orders", "--operation", "read")
	if n > 1 {
		s.admin("acl", "delete", "--yes", "--allow", fmt.Sprint("User:guest-", n-1), "--topic", "orders", "--operation", "read")
	}
}

func (s drillSite) checkGuest(n int) {
	s.t.Helper()
	if acls := s.admin("acl", "list"); strings.Count(acls, "User:guest-") != 1 || !strings.Contains(acls, fmt.Sprint("User:guest-", n)) {
		s.t.Errorf("guest-%d must be the only guest of %s:\n%s", n, s.name, acls)
	}
}

// awaitCopyOf waits until a failover from an idle primary would lose nothing.
func (s drillSite) awaitCopyOf(primary drillSite) {
	s.t.Helper()
	drillWait.For(s.t, "a complete copy", func() error {
		var m report.Mirror
		_, body, err := getAs(s.t, s.adminProfile(), "https://"+s.HTTP[0]+"/mirrors/"+primary.name)
		if json.Unmarshal([]byte(body), &m) != nil || m.States[report.Copying] != len(drillTopics)*drillPartitions || len(m.Loss) > 0 {
			return errors.Join(err, fmt.Errorf("the status is %s", body))
		}
		return nil
	})
}

// awaitEviction waits until each partition of the history has records only in the store.
func (s drillSite) awaitEviction() {
	s.t.Helper()
	client := s.connect()
	defer client.Close()
	s.until("an eviction on "+s.name, func() error {
		starts, err := kadm.NewClient(client).ListLocalLogStartOffsets(s.t.Context(), "history")
		for p := range int32(drillPartitions) {
			if start := starts["history"][p]; start.Offset <= 0 {
				return errors.Join(err, fmt.Errorf("the local start of partition %d is %+v", p, start))
			}
		}
		return nil
	})
}

// fetchedHistory returns the bytes that the site has served of the two large topics. Until the last check, only mirrors read those.
func (s drillSite) fetchedHistory() int64 {
	return s.total(`raftsman_topic_read_bytes_total{topic="history"}`) + s.total(`raftsman_topic_read_bytes_total{topic="state"}`)
}

// total adds up a metric of all nodes.
func (s drillSite) total(metric string) (sum int64) {
	s.t.Helper()
	for _, addr := range s.HTTP {
		status, body, err := getAs(s.t, s.adminProfile(), "https://"+addr+"/metrics")
		if err != nil || status != http.StatusOK {
			s.t.Fatalf("the metrics of %s: status %d, %v", addr, status, err)
		}
		sum += int64(sumSeries(body, metric))
	}
	return sum
}
