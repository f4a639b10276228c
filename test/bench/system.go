package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// A system is one that is measured: how to start it, and a client of it.
type system struct {
	name    string
	start   func(ctx context.Context, cfg *config, ps *processes) (*kafkaClient, error)
	version func(ctx context.Context, cfg *config) (string, error)
	// inMemory is said of one that keeps nothing on disk and has one node: reading it cold,
	// killing its leader and its idle partitions say nothing.
	inMemory bool
	// brokers is set for Apache Kafka. Systems with the same value can use the same processes.
	brokers string
	// flushes is set if Kafka fsyncs every message.
	flushes bool
	// program, if not nil, returns the value of the flag that has the system's name: another build of raftsman.
	program func(cfg *config) string
}

// jvm says whether it needs -kafka-jars, and warms up for -jvm-warm.
func (s *system) jvm() bool { return s.brokers != "" }

var systems = append([]system{
	{name: "raftsman", start: startRaftsman, version: raftsmanVersion},
	{name: tiered, start: startTiered, version: raftsmanVersion},
	otherBuild(baseSystem, func(cfg *config) string { return cfg.base }),
	otherBuild(released, func(cfg *config) string { return cfg.released }),
	securedRaftsman(secured, 10),
	securedRaftsman(manyACLs, 10_000),
	apacheKafka(kafkaDefault, 0, false),
	apacheKafka(kafkaFlush, 0, true),
	apacheKafka(kafkaSecure, 10, false),
	{name: mirrorMaker, start: startRaftsman, version: mirrorMakerVersion},
	{name: "kfake", start: startKfake, version: kfakeVersion, inMemory: true},
}, withC...)

// A message is on its way from send to done.
type message struct {
	partition int
	id        uint64
	sent      time.Time
	value     []byte
	// When it is done:
	offset int64
	err    error

	// The sender's own:
	lane  *lane
	again bool // it failed, and keeps its identity
}

// A producer sends messages.
type producer interface {
	// send takes the message until done was called with it. It blocks only while the client's own
	// buffers are full, which are larger than any window.
	send(m *message)
	close()
}

// producing is what a producer is for.
type producing struct {
	// done is called once for each message sent, and must not block.
	done func(*message)
	// keyed: a message's identity is its key.
	keyed  bool
	linger time.Duration
	eager  bool   // franz-go retries and asks for metadata almost at once
	codec  string // replaces -compression, if set
}

// binary returns the path of a built program.
func (cfg *config) binary(name string) string { return filepath.Join(cfg.bin, name) }

// output runs a program that prints its version.
func output(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, args[0], args[1:]...).Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w (`make bench-peers` builds it)", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}
