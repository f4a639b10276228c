//go:build system

package system

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/model/config"
)

const restoredPrefix = "restored-"

// backupLocations returns the directory and the flags of each location. The first is restored,
// and is encrypted if the release supports that.
func (u *upgrade) backupLocations() (all [][]string) {
	if u.hasLevel6() {
		all = append(all, []string{filepath.Join(u.Dir, "encrypted"), "--key-file", u.backupKey()})
	}
	return append(all, []string{filepath.Join(u.Dir, "backup")})
}

func (u *upgrade) backupKey() string { return filepath.Join(u.Dir, "backup.key") }

// backUp has a program back up the checked topics, in several objects a partition.
func (u *upgrade) backUp(program string) {
	u.t.Helper()
	if u.hasLevel6() && !fileExists(u.backupKey()) {
		u.retryCLI(program, "backup", "keygen", u.backupKey())
	}
	for _, location := range u.backupLocations() {
		u.retryCLI(program, slices.Concat([]string{"backup", "create", "--quiet", "--object-bytes", "65536"}, location, slices.Collect(maps.Keys(u.want.topics)))...)
	}
}

// pruneEncrypted has the release remove the first backup, whose objects the second one needs.
func (u *upgrade) pruneEncrypted() {
	u.t.Helper()
	location := u.backupLocations()[0]
	manifests := filepath.Join(location[0], "backups", "*", "manifest-*.age")
	before, _ := filepath.Glob(manifests)
	u.retryCLI(u.released, append([]string{"backup", "prune", "--keep-last", "1"}, location...)...)
	if after, _ := filepath.Glob(manifests); len(before) < 2 || !slices.Equal(after, before[len(before)-1:]) {
		u.t.Fatalf("of the encrypted manifests %v, pruning left %v, want the last of several", before, after)
	}
}

func (u *upgrade) verifyBackups(what string) {
	u.t.Helper()
	for _, location := range u.backupLocations() {
		if out, err := u.cli(u.current, append([]string{"backup", "verify", "--quiet"}, location...)...); err != nil {
			u.t.Fatalf("bin/raftsman cannot verify %s in %s: %v\n%s", what, location[0], err, out)
		}
	}
}

// backUpIncrementally adds a second backup, and returns what it must contain. It must
// continue plainLog1 at firstEnd, where the first backup ended.
func (u *upgrade) backUpIncrementally(firstEnd int64) (want storedState) {
	u.t.Helper()
	pattern := filepath.Join(u.backupLocations()[0][0], "data", "*", fmt.Sprint(plainLog1.partition), "*.batches*")
	before, _ := filepath.Glob(pattern)
	u.backUp(u.released)
	after, _ := filepath.Glob(pattern)
	if !slices.ContainsFunc(after, func(name string) bool {
		first, _, _ := strings.Cut(filepath.Base(name), "-")
		offset, err := strconv.ParseInt(first, 10, 64)
		return err == nil && offset == firstEnd && !slices.Contains(before, name)
	}) {
		u.t.Fatalf("no object of the second backup continues %v at offset %d: %v", plainLog1, firstEnd, after)
	}
	if u.hasLevel6() {
		u.pruneEncrypted()
	}
	want = storedState{topics: map[string]storedTopic{}, logs: maps.Clone(u.want.logs), offsets: maps.Clone(u.want.offsets), shareGroups: maps.Clone(u.want.shareGroups)}
	want.retries = maps.Clone(u.want.retries)
	for name, topic := range u.want.topics {
		topic.configs = maps.Clone(topic.configs)
		want.topics[name] = topic
	}
	for _, txn := range u.want.transactions {
		want.transactions = append(want.transactions, &storedTransaction{state: txn.state, records: txn.records})
	}
	return want
}

// restoreBackup verifies the backup with bin/raftsman and restores it under new topic
// names. From then on checkIntact includes the restored topics and group offsets.
func (u *upgrade) restoreBackup(want storedState) {
	u.t.Helper()
	u.verifyBackups("the release's backup")
	location := u.backupLocations()[0]
	manifests, _ := filepath.Glob(filepath.Join(location[0], "backups", "2*", "manifest-*")) // not the marker dated 9999
	newest := filepath.Base(filepath.Dir(slices.Max(manifests)))                             // earlier ones have other topics
	args := append([]string{"backup", "restore", "--quiet", "--id", newest}, location...)
	for name := range want.shareGroups { // the restore must set it again
		u.retryCLI(u.current, "group", "config", "unset", name, config.ShareDeliveryLimit)
	}
	for name := range want.topics {
		args = append(args, "--rename", name+"="+restoredPrefix+name)
	}
	u.retryCLI(u.current, args...) // a repeated restore resumes
	u.step("the backup is restored")
	u.backUp(u.current)
	u.verifyBackups("a backup that continues the release's")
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
	for name, backedUp := range want.shareGroups {
		g := u.want.shareGroups[name]
		g.restored, _ = backedUp.progress()
		u.want.shareGroups[name] = g
	}
	for name, backedUp := range want.retries {
		g := u.want.retries[name]
		g.restored, _ = backedUp.progress()
		u.want.retries[name] = g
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
