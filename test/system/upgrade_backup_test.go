//go:build system

package system

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const restoredPrefix = "restored-"

func (u *upgrade) backupDir() string { return filepath.Join(u.dir, "backup") }

// backUp has the release's CLI back up the checked topics, in several objects a partition.
func (u *upgrade) backUp() {
	u.t.Helper()
	u.retryCLI(u.released, slices.AppendSeq([]string{"backup", "create", u.backupDir(), "--quiet", "--object-bytes", "65536"}, maps.Keys(u.want.topics))...)
}

// backUpIncrementally adds a second backup, and returns what it must contain. It must
// continue plainLog1 at firstEnd, where the first backup ended.
func (u *upgrade) backUpIncrementally(firstEnd int64) (want storedState) {
	u.t.Helper()
	pattern := filepath.Join(u.backupDir(), "data", "*", fmt.Sprint(plainLog1.partition), "*.batches")
	before, _ := filepath.Glob(pattern)
	u.backUp()
	after, _ := filepath.Glob(pattern)
	if !slices.ContainsFunc(after, func(name string) bool {
		first, _, _ := strings.Cut(filepath.Base(name), "-")
		offset, err := strconv.ParseInt(first, 10, 64)
		return err == nil && offset == firstEnd && !slices.Contains(before, name)
	}) {
		u.t.Fatalf("no object of the second backup continues %v at offset %d: %v", plainLog1, firstEnd, after)
	}
	want = storedState{topics: maps.Clone(u.want.topics), logs: maps.Clone(u.want.logs), offsets: maps.Clone(u.want.offsets)}
	for _, txn := range u.want.transactions {
		want.transactions = append(want.transactions, &storedTransaction{state: txn.state, records: txn.records})
	}
	return want
}

// restoreBackup verifies the backup with bin/raftsman and restores it under new topic
// names. From then on checkIntact includes the restored topics and group offsets.
func (u *upgrade) restoreBackup(want storedState) {
	u.t.Helper()
	if out, err := u.cli(u.current, "backup", "verify", u.backupDir(), "--quiet"); err != nil {
		u.t.Fatalf("bin/raftsman cannot verify the release's backup: %v\n%s", err, out)
	}
	args := []string{"backup", "restore", u.backupDir(), "--quiet"}
	for name := range want.topics {
		args = append(args, "--rename", name+"="+restoredPrefix+name)
	}
	u.retryCLI(u.current, args...) // a repeated restore resumes
	u.step("the backup is restored")
	for name, topic := range want.topics {
		// A backup always records the cleanup policy.
		configs := map[string]string{"cleanup.policy": "delete"}
		maps.Copy(configs, topic.configs)
		u.want.topics[restoredPrefix+name] = storedTopic{id: u.topicID(restoredPrefix + name), partitions: topic.partitions, configs: configs}
	}
	for at, log := range want.logs {
		u.want.logs[place{restoredPrefix + at.topic, at.partition}] = log
	}
	for key, offset := range want.offsets {
		key.at.topic = restoredPrefix + key.at.topic
		u.want.offsets[key] = offset
	}
	for _, txn := range want.transactions {
		restored := &storedTransaction{state: txn.state, records: map[place]offsetRange{}}
		for at, offsets := range txn.records {
			restored.records[place{restoredPrefix + at.topic, at.partition}] = offsets
		}
		if restored.state == txnOpen {
			u.want.endTransaction(restored, txnAborted)
		}
		u.want.transactions = append(u.want.transactions, restored)
	}
	u.checkIntact("after the restore")
}
