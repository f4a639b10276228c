package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const fewTopics, adminPartitions = 3, 4

// adminCommands run on a cluster whose topics exist. Each of them is read by a consumer group of the same name.
var adminCommands = []string{
	"version", "topic list", "topic describe t-0", "group list", "group describe t-0", "node list", "partition list",
	"cluster status", "cluster health", "export", "apply --file -",
}

// timeCommands reports how long a person waits for each command.
func (r *interfaceRun) timeCommands(ctx context.Context, s *site, topics int) error {
	var file strings.Builder
	file.WriteString("topics:\n")
	for i := range topics {
		fmt.Fprintf(&file, "  - {name: t-%d, partitions: %d, config: {retention.ms: 30d}}\n", i, adminPartitions)
	}
	timeCommand := func(row, line string) error {
		cmd := s.command(ctx, strings.Fields("raftsman "+line)...)
		began := time.Now()
		if err := runClient(cmd, strings.NewReader(file.String()), io.Discard); err != nil {
			return err
		}
		if r.only.MatchString(row) {
			s.report(row, millis(time.Since(began)), "ms")
		}
		return nil
	}
	if err := timeCommand("apply, which creates the topics", "apply --file -"); err != nil {
		return err
	}
	for i := range topics {
		if err := s.commit(ctx, fmt.Sprintf("t-%d", i), adminPartitions); err != nil {
			return err
		}
	}
	if err := s.ps.until(ctx, "a healthy cluster", 5*time.Minute, func(ctx context.Context) error {
		return runClient(s.command(ctx, "raftsman", "cluster", "health"), nil, nil)
	}); err != nil {
		return err
	}
	for _, line := range adminCommands {
		if err := timeCommand(line, line); err != nil {
			return err
		}
	}
	return nil
}

// commit gives the group with a topic's name an offset in each partition.
func (s *site) commit(ctx context.Context, topic string, partitions int32) error {
	var offsets kadm.Offsets
	for p := range partitions {
		offsets.AddOffset(topic, p, 0, -1)
	}
	return s.ps.until(ctx, "a commit", time.Minute, func(ctx context.Context) error {
		return s.client.adm.CommitAllOffsets(ctx, topic, offsets)
	})
}
