package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestMain is kfake too, since this program starts itself anew to be it.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == kfakeCommand {
		if err := serveKfake(os.Args[2]); err != nil {
			os.Stderr.WriteString(err.Error())
		}
		os.Exit(1)
	}
	os.Exit(m.Run())
}

func short(t *testing.T, system, workload string) *config {
	t.Helper()
	bin, err := filepath.Abs(filepath.Join("..", "..", "bin"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"raftsman", "etcd"} {
		if _, err := os.Stat(filepath.Join(bin, name)); err != nil {
			t.Fatalf("%v: run these tests with `make test-bench`", err)
		}
	}
	var minio string
	if system == tiered {
		if minio, err = output(t.Context(), "../install-minio.sh"); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := configured(t, "-bin", bin, "-minio", minio, "-systems", system, "-workloads", workload, "-round", "500ms", "-warm", "100ms",
		"-kafka-jars", os.Getenv("KAFKA_JARS"), "-jvm-warm", "5s", "-read-bytes", "16777216",
		"-retain", "1073741824", // so that nothing of it is removed
		"-out", filepath.Join(t.TempDir(), "out.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestSystems makes a short round of each system. Its figures mean nothing here; that what was
// acknowledged could be read does.
func TestSystems(t *testing.T) {
	for i := range systems {
		s := &systems[i]
		if s.program != nil || s.name == mirrorMaker {
			continue // the same code as raftsman, with another program
		}
		t.Run(s.name, func(t *testing.T) {
			if s.jvm() && os.Getenv("KAFKA_JARS") == "" {
				t.Skip("set KAFKA_JARS to the directory with Kafka's jars")
			}
			cfg := short(t, s.name, "pipelined:3")
			r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], s)
			if r.Error != "" {
				t.Fatal(r.Error)
			}
			if r.Verdict.Acked == 0 || r.Verdict.Read < r.Verdict.Acked || r.Figures["rate"] <= 0 || r.Usage.servers() <= 0 || r.Usage.Client <= 0 {
				t.Errorf("%+v", r)
			}
			if left, err := os.ReadDir(cfg.dir); err != nil || len(left) > 0 {
				t.Errorf("left behind: %v %v", left, err)
			}
		})
	}
}

func TestWorkloadsOfManyPartitions(t *testing.T) {
	for _, workload := range []string{"keyed:30", "requests:30", "consumers:30", "read-warm:30", "fan-out:30", "beside-read:30",
		"read-first:30", "first-writes:30", "producers:30", "json-lz4:30", "json-zstd:30", "applications:30"} {
		t.Run(workload, func(t *testing.T) {
			cfg := short(t, "raftsman", workload)
			w := *cfg.chosen[0].workload
			w.run = func(ctx context.Context, e *env) (figures, error) {
				f, err := cfg.chosen[0].run(ctx, e)
				for partition, l := range e.ledgers {
					if err == nil && l.acked == 0 {
						t.Errorf("partition %d got nothing", partition)
					}
				}
				return f, err
			}
			r := oneRound(t.Context(), cfg, nil, &choice{workload: &w, partitions: 30}, cfg.systems[0])
			if r.Error != "" || r.Verdict.Read < r.Verdict.Acked || r.Figures["rate"] <= 0 {
				t.Errorf("%+v", r)
			}
			if w.name == "requests" && (r.Figures["per_request"] < 2 || r.Figures["per_entry"] < 1) {
				t.Errorf("%+v", r.Figures)
			}
		})
	}
}

func TestDeviceBytesAreCounted(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("loop devices need root")
	}
	cfg := short(t, "raftsman", "large")
	if r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], cfg.systems[0]); r.Error != "" || r.Figures["device_bytes"] <= 0 {
		t.Errorf("%+v", r)
	}
	if left, err := os.ReadDir(cfg.dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
}

func TestOrdinaryLoadIsCounted(t *testing.T) {
	cfg := short(t, "raftsman", "ordinary-1k")
	r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], cfg.systems[0])
	for _, name := range []string{"requests_s", "frames_s", "peer_writes_s", "fsyncs_s", "io_calls_s", "switches_s", "ack_p99_ms"} {
		if r.Error != "" || r.Figures[name] <= 0 {
			t.Fatalf("no %s in %+v", name, r)
		}
	}
}

func TestNodeDelay(t *testing.T) {
	cfg := short(t, "raftsman", "single")
	cfg.nodeDelay = 10 * time.Millisecond
	if r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], cfg.systems[0]); r.Error != "" || r.Figures["p50_ms"] < 19 {
		t.Errorf("a commit needs a round trip: %+v", r)
	}
}

func TestFsyncDelay(t *testing.T) {
	cfg := short(t, "raftsman", "single")
	cfg.fsyncDelay = 20 * time.Millisecond
	if r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], cfg.systems[0]); r.Error != "" || r.Figures["p50_ms"] < 20 {
		t.Errorf("a commit needs an fsync: %+v", r)
	}
}

func TestTieredWorkloads(t *testing.T) {
	for workload, figure := range map[string]string{"read-remote": "read_gets_gib", "replace": "rebuild_s"} {
		t.Run(workload, func(t *testing.T) {
			cfg := short(t, tiered, workload)
			if r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], cfg.systems[0]); r.Error != "" || r.Verdict.Read != r.Verdict.Acked || r.Figures[figure] <= 0 {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestShare(t *testing.T) {
	cfg := short(t, "raftsman", "share:3")
	if r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], cfg.systems[0]); r.Error != "" || r.Verdict.Read != 16<<10 || r.Figures["rate"] <= 0 {
		t.Errorf("%+v", r)
	}
}

func TestMirror(t *testing.T) {
	if os.Getenv("KAFKA_JARS") == "" || os.Getenv("CONNECT_JARS") == "" {
		t.Skip("set KAFKA_JARS and CONNECT_JARS to the directories with the jars of Kafka and MirrorMaker")
	}
	cfg := short(t, "raftsman,"+mirrorMaker, mirrorWorkload)
	cfg.connectJars, cfg.readBytes = os.Getenv("CONNECT_JARS"), 256<<20
	kept := make(standby)
	defer kept.remove()
	for _, s := range cfg.systems {
		if r := oneRound(t.Context(), cfg, kept, cfg.chosen[0], s); r.Error != "" || r.Verdict.Read != 256<<10 || r.Figures["target_us"] <= 0 {
			t.Errorf("%+v", r)
		}
	}
}

func TestTransactions(t *testing.T) {
	cfg := short(t, "raftsman", "transactions")
	cfg.warm = 3 * time.Second // for the coordinators' election
	if r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], cfg.systems[0]); r.Error != "" || r.Verdict.Acked == 0 || r.Verdict.Read != r.Verdict.Acked {
		t.Errorf("%+v", r)
	}
}

// TestLossIsSeen: an acknowledgement of something that is not there fails a round.
func TestLossIsSeen(t *testing.T) {
	cfg := short(t, "kfake", "single")
	w := *cfg.chosen[0].workload
	w.run = func(ctx context.Context, e *env) (figures, error) {
		f, err := single(ctx, e)
		e.ledgers[0].ack(int64(e.ledgers[0].acked), identity(0, 1<<30)) // one past the end
		return f, err
	}
	r := oneRound(t.Context(), cfg, nil, &choice{workload: &w, partitions: 1}, cfg.systems[0])
	if r.Verdict.Missing != 1 || !strings.Contains(r.Error, "1 can't be read") {
		t.Errorf("%+v", r)
	}
}

// TestDisturbedRoundsAreRepeated: with nothing allowed to others, whose use is never less than
// nothing, each try is discarded, and the run says so.
func TestDisturbedRoundsAreRepeated(t *testing.T) {
	cfg := short(t, "kfake", "single")
	cfg.others, cfg.tries, cfg.rounds = -1, 2, 1
	err := run(t.Context(), cfg)
	if err == nil || !strings.Contains(err.Error(), "was disturbed 2 times") {
		t.Errorf("the run ended with %v", err)
	}
	rounds, runs, err := readResults([]string{cfg.out})
	if err != nil || len(runs) != 1 || len(rounds) != 2 || rounds[0].Discarded == "" || rounds[1].Try != 2 {
		t.Errorf("%+v %v", rounds, err)
	}
	if runs[0].Versions["kfake"] == "" || runs[0].Machine.Cores == 0 {
		t.Errorf("%+v", runs[0])
	}
}

// TestCrashedServerIsNamed: what a server said before it ended is in the error.
func TestCrashedServerIsNamed(t *testing.T) {
	ps := &processes{dir: t.TempDir()}
	defer ps.stop()
	if err := ps.spawn("node", "node-1", "sh", "-c", "echo no such luck; exit 3"); err != nil {
		t.Fatal(err)
	}
	<-ps.all[0].Done()
	err := ps.until(t.Context(), "luck", time.Hour, func(context.Context) error { return os.ErrNotExist })
	if err == nil || !strings.Contains(err.Error(), "node-1 ended: exit status 3; its last output:\nno such luck") {
		t.Error(err)
	}
}
