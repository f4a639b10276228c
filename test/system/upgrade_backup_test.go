//go:build system

package system

import (
	"maps"
	"path/filepath"
)

// releasedBackup is a backup made by the release, and what it must contain.
type releasedBackup struct {
	dir  string
	want storedState
}

// backUp has the release's CLI back up all topics, in several objects a partition.
func (u *upgrade) backUp() releasedBackup {
	u.t.Helper()
	b := releasedBackup{
		dir:  filepath.Join(u.dir, "backup"),
		want: storedState{topics: maps.Clone(u.want.topics), logs: maps.Clone(u.want.logs), offsets: maps.Clone(u.want.offsets)},
	}
	u.retryCLI(u.released, "backup", "create", b.dir, "--quiet", "--object-bytes", "65536")
	return b
}

// restoreBackup verifies the backup with bin/raftsman and restores it under new topic
// names. From then on checkIntact includes the restored topics and group offsets.
func (u *upgrade) restoreBackup(b releasedBackup) {
	u.t.Helper()
	if out, err := u.cli(u.current, "backup", "verify", b.dir, "--quiet"); err != nil {
		u.t.Fatalf("bin/raftsman cannot verify the release's backup: %v\n%s", err, out)
	}
	const prefix = "restored-"
	args := []string{"backup", "restore", b.dir, "--quiet"}
	for name := range b.want.topics {
		args = append(args, "--rename", name+"="+prefix+name)
	}
	u.retryCLI(u.current, args...) // a repeated restore resumes
	u.step("the backup is restored")
	for name, topic := range b.want.topics {
		// A backup always records the cleanup policy.
		configs := map[string]string{"cleanup.policy": "delete"}
		maps.Copy(configs, topic.configs)
		u.want.topics[prefix+name] = storedTopic{id: u.topicID(prefix + name), partitions: topic.partitions, configs: configs}
	}
	for at, log := range b.want.logs {
		u.want.logs[place{prefix + at.topic, at.partition}] = log
	}
	for key, offset := range b.want.offsets {
		key.at.topic = prefix + key.at.topic
		u.want.offsets[key] = offset
	}
	u.checkIntact("after the restore")
}
