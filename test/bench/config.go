package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Messages of more than usualSize bytes need settings of their own.
const usualSize, largestSize = 1_000_000, 10 << 20

// config is what a run is told.
type config struct {
	workloads, systemNames string
	chosen                 []*choice
	systems                []*system

	bin, dir, out  string
	base, released string
	kafkaJars      string
	connectJars    string
	minio          string
	storeDelay     time.Duration
	nodeDelay      time.Duration
	fsyncDelay     time.Duration
	jvmWarm        time.Duration
	compression    string
	raftsmanFlags  []string
	rounds, tries  int
	round, warm    time.Duration
	others         float64
	fillCache      bool
	retain         int64
	volume         volumeLimits
	fs, images     string
	unbatched      bool // each message is a batch

	size, window, clients int
	readBytes             int64
	readers, readBatch    int
	consumers, rate       int
	connections           int
	kills                 int
	settle, soak          time.Duration
}

func (cfg *config) bind(f *flag.FlagSet) {
	f.StringVar(&cfg.workloads, "workloads", defaultWorkloads, "what to measure, by comma; name:N is a workload with N partitions, and name@a+b measures only those of -systems\n"+workloadHelp())
	f.StringVar(&cfg.systemNames, "systems", allSystems(), "what is measured, by comma; also base, with -base, released, with -released, raftsman-tiered, with -minio, mirrormaker, with -connect-jars, and kafka, kafka-flush and kafka-secure, with -kafka-jars")
	f.StringVar(&cfg.kafkaJars, "kafka-jars", "", "directory with the jars of Apache Kafka, such as libs of a release; java must be on the PATH")
	f.StringVar(&cfg.connectJars, "connect-jars", "", "directory with the jars of Kafka Connect and MirrorMaker 2, for the system "+mirrorMaker)
	f.DurationVar(&cfg.jvmWarm, "jvm-warm", 3*time.Minute, "how long Kafka warms up at least, so that its JVM has compiled it; it goes on while its rate rises. MirrorMaker warms up this long for each backlog")
	f.StringVar(&cfg.minio, "minio", "", "the MinIO program, for the system "+tiered+"; test/install-minio.sh installs it and prints its path")
	f.DurationVar(&cfg.storeDelay, "store-delay", 50*time.Millisecond, "time added to each request to MinIO")
	f.DurationVar(&cfg.nodeDelay, "node-delay", 0, "time added in each direction between nodes, to each packet; needs root")
	f.DurationVar(&cfg.fsyncDelay, "fsync-delay", 0, "time added to each fsync of a raftsman node; needs strace")
	f.StringVar(&cfg.base, "base", "", "another raftsman program, such as the one before a change, to measure as the system "+baseSystem)
	f.StringVar(&cfg.released, "released", "", "the released raftsman program, to measure as the system "+released+"; make build-releases builds it")
	f.StringVar(&cfg.compression, "compression", "none", "none, gzip, snappy, lz4 or zstd, for the systems raftsman and "+baseSystem+"; consecutive messages overlap, so batches compress well")
	f.StringVar(&cfg.bin, "bin", "bin", "directory with the programs raftsman and etcd")
	f.StringVar(&cfg.dir, "dir", "", "directory on a real disk for the systems' data, which is removed again (default: a new one in the directory for temporary files)")
	f.StringVar(&cfg.out, "out", "bench.jsonl", "results file, appended to")
	f.Func("raftsman-flag", "a flag for raftsman serve, not for base and released, such as --wal-file-size=33554432; may be repeated", func(s string) error {
		cfg.raftsmanFlags = append(cfg.raftsmanFlags, s)
		return nil
	})
	f.IntVar(&cfg.rounds, "rounds", 5, "rounds that count, of each workload and system")
	f.IntVar(&cfg.tries, "tries", 5, "how often a round that was disturbed is made before the run gives up on it")
	f.DurationVar(&cfg.round, "round", time.Minute, "how long a round counts")
	f.DurationVar(&cfg.warm, "warm", 10*time.Second, "how long a round warms up before it counts")
	f.Float64Var(&cfg.others, "others", 0.1, "cores that anything else may use during a round; with more it is discarded and made again")
	f.BoolVar(&cfg.fillCache, "fill-cache", true, "fill free memory with page cache before the first round, by a file in -dir that is as large")
	f.Int64Var(&cfg.retain, "retain", 8<<30, "bytes that a node keeps of all partitions together; kfake at most an eighth of the memory")
	f.Int64Var(&cfg.volume.operations, "volume-iops", 3000, "writes a second that each node's volume takes (limited, limited-*)")
	f.Int64Var(&cfg.volume.bytes, "volume-bytes", 125e6, "bytes a second that each node's volume takes (limited, limited-*)")
	f.StringVar(&cfg.fs, "fs", "", "xfs or ext4: give each node such a file system on a loop device, and count what that writes; needs root, and does not suit rebuilds")
	f.StringVar(&cfg.images, "images", "", "directory for the files of loop devices (default: -dir); /dev/shm if the disk is slower than three limited volumes together")
	f.IntVar(&cfg.size, "size", 1024, "bytes of a message, which can't be compressed")
	f.IntVar(&cfg.window, "window", 1024, "messages outstanding, all partitions together (pipelined, failover, soak)")
	f.IntVar(&cfg.clients, "clients", 16, "producers with connections of their own, at most one a partition (pipelined, failover, soak)")
	f.Int64Var(&cfg.readBytes, "read-bytes", 1<<30, "bytes to read, all partitions together (read-first, read-warm, read-cold, read-remote, beside-read, share, mirror)")
	f.IntVar(&cfg.readBatch, "read-batch", 16, "messages in each batch of -read-bytes")
	f.IntVar(&cfg.readers, "readers", 4, "consumers that share the partitions to read -read-bytes")
	f.IntVar(&cfg.consumers, "consumers", 1000, "consumers, dealt out to the partitions (tail)")
	f.IntVar(&cfg.rate, "rate", 10_000, "messages sent a second, all partitions together (paced, producers, tail, consumers, fan-out, beside-read)")
	f.IntVar(&cfg.connections, "connections", 100, "producers with one message outstanding (connections)")
	f.IntVar(&cfg.kills, "kills", 10, "leaders killed in a round (failover)")
	f.DurationVar(&cfg.settle, "settle", 15*time.Second, "how long nothing is done before idleness is measured (idle)")
	f.DurationVar(&cfg.soak, "soak", time.Hour, "how long the one round of soak counts")
}

func allSystems() string {
	var names []string
	for _, s := range systems {
		if s.program == nil && !s.jvm() && s.name != tiered && s.name != mirrorMaker {
			names = append(names, s.name)
		}
	}
	return strings.Join(names, ",")
}

// check resolves names, refuses what would mislead, and makes the directory for data.
func (cfg *config) check() (remove func(), err error) {
	remove = func() {}
	if _, ok := codecs[cfg.compression]; !ok {
		return remove, fmt.Errorf("-compression %q: want none, gzip, snappy, lz4 or zstd", cfg.compression)
	}
	if _, ok := fileSystems[cfg.fs]; !ok && cfg.fs != "" {
		return remove, fmt.Errorf("-fs %q: want xfs or ext4", cfg.fs)
	}
	for name := range strings.SplitSeq(cfg.systemNames, ",") {
		i := slices.IndexFunc(systems, func(s system) bool { return s.name == name })
		if i < 0 {
			return remove, fmt.Errorf("-systems: there is no %q; there are %s", name, allSystems())
		}
		if program := systems[i].program; program != nil && program(cfg) == "" {
			return remove, fmt.Errorf("-systems: %s needs -%[1]s, the path of a raftsman program", name)
		}
		if systems[i].jvm() && cfg.kafkaJars == "" {
			return remove, fmt.Errorf("-systems: %s needs -kafka-jars, the directory with Kafka's jars", name)
		}
		if name == tiered && cfg.minio == "" {
			return remove, fmt.Errorf("-systems: %s needs -minio, the path that test/install-minio.sh prints", name)
		}
		if cfg.compression != "none" && name != baseSystem && name != "raftsman" {
			return remove, fmt.Errorf("-compression: %s is measured without compression; use -systems raftsman,%s", name, baseSystem)
		}
		cfg.systems = append(cfg.systems, &systems[i])
	}
	for name := range strings.SplitSeq(cfg.workloads, ",") {
		w, err := choose(name)
		if err != nil {
			return remove, fmt.Errorf("-workloads: %w", err)
		}
		if w.mirrors && cfg.kafkaJars == "" {
			return remove, fmt.Errorf("-workloads: %s needs -kafka-jars, the directory with Kafka's jars", name)
		}
		for _, only := range w.only {
			if !slices.Contains(strings.Split(cfg.systemNames, ","), only) {
				return remove, fmt.Errorf("-workloads: %s names %q: add that to -systems", name, only)
			}
		}
		cfg.chosen = append(cfg.chosen, w)
	}
	for name, v := range map[string]int{"rounds": cfg.rounds, "tries": cfg.tries, "window": cfg.window, "clients": cfg.clients,
		"consumers": cfg.consumers, "rate": cfg.rate, "connections": cfg.connections, "kills": cfg.kills, "readers": cfg.readers, "read-batch": cfg.readBatch,
		"volume-iops": int(cfg.volume.operations), "volume-bytes": int(cfg.volume.bytes)} {
		if v < 1 {
			return remove, fmt.Errorf("-%s %d: want at least 1", name, v)
		}
	}
	if cfg.size < headerBytes || cfg.size > largestSize || cfg.size > usualSize && cfg.systemNames != "raftsman" {
		return remove, fmt.Errorf("-size %d: want %d to %d, the most that every system takes by default, or up to %d with -systems raftsman", cfg.size, headerBytes, usualSize, largestSize)
	}
	if cfg.round <= 0 || cfg.warm < 0 || cfg.settle < 0 || cfg.nodeDelay < 0 || cfg.soak <= 0 || cfg.jvmWarm < time.Second {
		return remove, errors.New("-round and -soak must be positive, -warm, -settle and -node-delay not negative, -jvm-warm at least 1s")
	}
	if cfg.retain < 64<<20 || cfg.readBytes < 1<<20 || cfg.readBytes > cfg.retain/2 {
		return remove, errors.New("-retain must be at least 64 MiB, and -read-bytes 1 MiB to half of -retain")
	}
	if remove, err = cfg.makeDir(); err != nil {
		return remove, err
	}
	if err := cfg.checkDisk(); err != nil {
		remove()
		return func() {}, err
	}
	return remove, nil
}

func (cfg *config) makeDir() (remove func(), err error) {
	if cfg.dir != "" {
		return func() {}, os.MkdirAll(cfg.dir, 0o755)
	}
	cfg.dir, err = os.MkdirTemp("", "raftsman-bench-")
	return func() { _ = os.RemoveAll(cfg.dir) }, err // it is scratch
}

// nodeOverhead is what a node writes beside what it retains: its log, segments that are not
// closed yet.
const nodeOverhead = 2 << 30

// room is what a system may need on disk.
func (cfg *config) room() int64 { return 3 * (cfg.retain + nodeOverhead) }

// checkDisk refuses a disk that is none, and one that is too small.
func (cfg *config) checkDisk() error {
	var fs unix.Statfs_t
	if err := unix.Statfs(cfg.dir, &fs); err != nil {
		return fmt.Errorf("%s: %w", cfg.dir, err)
	}
	if fs.Type == unix.TMPFS_MAGIC || fs.Type == unix.RAMFS_MAGIC {
		return fmt.Errorf("%s is memory, where fsync costs nothing: name a directory on a disk with -dir", cfg.dir)
	}
	need := cfg.room()
	if cfg.fillCache {
		free, err := memoryFree()
		if err != nil {
			return err
		}
		need += max(0, free-spareMemory)
	}
	if has := int64(fs.Bavail) * fs.Bsize; has < need {
		return fmt.Errorf("%s has %d MiB free, and a run may need %d: name another disk with -dir, or lower -retain", cfg.dir, has>>20, need>>20)
	}
	return nil
}

// memoryFree is what nothing uses, not even the page cache.
func memoryFree() (int64, error) {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0, err
	}
	return int64(info.Freeram * uint64(cmp.Or(info.Unit, 1))), nil
}

// roundsOf is how many rounds a workload has.
func (cfg *config) roundsOf(w *choice) int {
	if w.once {
		return 1
	}
	return cfg.rounds
}
