//go:build system && azurite

package system

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testazurite"
)

// TestAzurite tiers a topic until its first records are evicted, replaces a node, and then backs the topic
// up and restores it.
func TestAzurite(t *testing.T) {
	store := testazurite.Start(t, strings.TrimSpace(mustRun(t, 10*time.Minute, "../install-azurite.sh")))
	c := startCluster(t, 3, 5*time.Second,
		"--tiered-storage", testazurite.Location+"/tiered", "--azure-endpoint", store.Endpoint, "--azure-auth", "key", "--azure-secret-file", store.KeyFile)
	run := func(args ...string) string {
		t.Helper()
		out, err := c.raftsman(args...)
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return out
	}
	waitFor(t, "the nodes to register the store", time.Minute, func() bool {
		_, err := c.raftsman("topic", "create", "events", "--partitions", "1", "--config", "remote.storage.enable=true",
			"--config", "segment.bytes=1048576", "--config", "local.retention.ms=1000")
		return err == nil
	})
	var written bytes.Buffer
	write := func(lines int) {
		from := written.Len()
		for range lines {
			fmt.Fprintf(&written, "%0999d\n", written.Len())
		}
		command(t, written.String()[from:], "kcat", "-b", strings.Join(c.Kafka, ","), "-P", "-t", "events")
	}
	wantRecords := func(topic string) {
		t.Helper()
		if got := command(t, "", "kcat", "-b", strings.Join(c.Kafka, ","), "-C", "-t", topic, "-e", "-q"); !bytes.Equal(got, written.Bytes()) {
			t.Fatalf("%s has %d bytes, want %d", topic, len(got), written.Len())
		}
	}
	write(10_000)
	for id := 1; id <= 3; id++ {
		waitFor(t, "an eviction", 2*time.Minute, func() bool { return segmentBytes(t, c.DataDir(id)) < int64(written.Len())/2 })
	}
	wantRecords("events")

	c.Node(3).MustKill()
	expect.NoError(t, os.RemoveAll(c.DataDir(3)))
	c.Node(3).MustStart()
	c.WaitReady(3)
	c.healthy(0)
	run("partition", "transfer", "events/0", "--to", "3")
	waitFor(t, "the new node to lead", time.Minute, func() bool { return c.leader("events", 0) == 3 })
	wantRecords("events")
	run("cluster", "verify", "--quiet")

	keyFile := filepath.Join(t.TempDir(), "backup.key")
	run("backup", "keygen", keyFile)
	backup := func(verb string, args ...string) string {
		t.Helper()
		return run(slices.Concat([]string{"backup", verb, testazurite.Location + "/backups", "--key-file", keyFile,
			"--azure-endpoint", store.Endpoint, "--azure-auth", "sas", "--azure-secret-file", store.SASFile}, args)...)
	}
	backup("create")
	write(1000)
	backup("create")
	backup("prune", "--keep-last", "1", "--yes")
	if listed := backup("list"); strings.Count(listed, "complete") != 1 {
		t.Errorf("after pruning:\n%s", listed)
	}
	backup("verify")
	backup("restore", "events", "--rename", "events=restored")
	wantRecords("restored")
}

// segmentBytes returns the size of the segments below a directory.
func segmentBytes(t *testing.T, dir string) (sum int64) {
	expect.NoError(t, filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err == nil && filepath.Ext(path) == ".log" { // an eviction may remove a file meanwhile
			sum += info.Size()
		}
		return nil
	}))
	return sum
}
