package clients

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

const (
	distinctWords  = 1000
	wordPartitions = 4
)

// wordCount is a run of java/streams/Count.java.
type wordCount struct {
	*cluster
	instances []*harness.Process
	counts    *follower
	written   int
	settings  []string // NAME=VALUE
}

// startWordCount starts the application, and checks that each word's counts go up from 1 by 1.
func startWordCount(t *testing.T, instances int) *wordCount {
	t.Helper()
	w := &wordCount{cluster: startCluster(t)}
	for _, topic := range []string{"words", "counts"} {
		if err := w.create(t.Context(), topic, wordPartitions); err != nil {
			t.Fatal(err)
		}
	}
	for i := range instances {
		w.startInstance(filepath.Join(w.Dir, fmt.Sprint("streams-", i+1)))
	}
	w.followCounts()
	return w
}

func (w *wordCount) startInstance(stateDir string) {
	w.t.Helper()
	args := java(need(w.t, streamsPath), "Count", strings.Join(w.Kafka, ","), stateDir)
	w.instances = append(w.instances, w.Spawn(filepath.Base(stateDir), append(args, w.settings...)...))
}

// stopInstances shuts the application down cleanly.
func (w *wordCount) stopInstances() {
	w.t.Helper()
	for _, p := range w.instances {
		check(w.t, p.Signal(syscall.SIGTERM))
		<-p.Done()
	}
	w.instances = nil
}

func (w *wordCount) followCounts() {
	last := map[string]int{}
	w.counts = follow(w.t, w.Kafka, "counts", func(r *kgo.Record) error {
		word := string(r.Key)
		n, err := number(r)
		if err == nil && n != last[word]+1 {
			err = fmt.Errorf("partition %d, offset %d: the count of %s goes from %d to %d", r.Partition, r.Offset, word, last[word], n)
		}
		last[word] = n
		return err
	})
}

// write writes n more words, each in turn and to every partition.
func (w *wordCount) write(n int) {
	w.t.Helper()
	var records []*kgo.Record
	for i := w.written; i < w.written+n; i++ {
		records = append(records, &kgo.Record{Topic: "words", Partition: int32(i / 7 % wordPartitions), Value: fmt.Append(nil, "word-", i%distinctWords)})
	}
	if err := w.cl.ProduceSync(w.t.Context(), records...).FirstErr(); err != nil {
		w.t.Fatal(err)
	}
	w.written += n
}

// awaitOpenTransaction returns while the output has undecided records, or once all words are counted.
// Right after a commit, which is when counts appear, a kill would interrupt no transaction.
func (w *wordCount) awaitOpenTransaction() {
	w.t.Helper()
	waitFor(w.t, "an open transaction", 5*time.Minute, func() error {
		ends, err := w.adm.ListEndOffsets(w.t.Context(), "counts")
		stable, err2 := w.adm.ListCommittedOffsets(w.t.Context(), "counts")
		if err := errors.Join(err, err2, ends.Error(), stable.Error()); err != nil {
			return err
		}
		for p, end := range ends["counts"] {
			if stable["counts"][p].Offset < end.Offset || w.counts.seen() == w.written {
				return nil
			}
		}
		return errors.New("all records are decided")
	})
}

// finish waits until the application has committed all its input, and checks that each word was
// counted as often as it was written.
func (w *wordCount) finish() {
	w.t.Helper()
	w.counts.await(w.written, w.instances...)
	waitFor(w.t, "the application to commit its last offsets", 2*time.Minute, func() error {
		lags, err := w.adm.Lag(kadm.RequireStable(w.t.Context()), "count")
		if err == nil {
			err = lags.Error()
		}
		for topic, lag := range lags["count"].Lag.TotalByTopic() {
			if err == nil && lag.Lag > 0 {
				err = fmt.Errorf("the lag of %s is %d", topic, lag.Lag)
			}
		}
		return err
	})
	totals := map[string]int{}
	for _, r := range readStable(w.t, w.Kafka, "counts") {
		totals[string(r.Key)]++
	}
	for i := range distinctWords {
		if word := fmt.Sprint("word-", i); totals[word] != w.written/distinctWords {
			w.t.Errorf("%s was counted %d times, want %d", word, totals[word], w.written/distinctWords)
		}
	}
	if n := w.counts.seen(); n != w.written {
		w.t.Errorf("%d counts for %d words", n, w.written)
	}
}

// TestStreams has a Kafka Streams application count words with exactly_once_v2.
func TestStreams(t *testing.T) {
	t.Parallel()
	w := startWordCount(t, 1)
	w.write(10 * distinctWords)
	w.finish()
}

// TestStreamsThroughKills has two instances count a million words. In each of ten rounds a node or
// an instance is killed with work in flight, and comes back once the others have made progress
// without it. The last round kills all nodes and instances at once.
func TestStreamsThroughKills(t *testing.T) {
	onlyWithAll(t)
	const rounds, half = 10, 50_000
	w := startWordCount(t, 2)
	began := time.Now()
	for round := range rounds {
		victims := []*harness.Process{w.Nodes[round/2%len(w.Nodes)]}
		if round%2 == 1 {
			victims = []*harness.Process{w.instances[round/2%len(w.instances)]}
		}
		w.write(half)
		w.counts.await(w.written-half+1, w.instances...)
		w.awaitOpenTransaction()
		if round == rounds-1 {
			victims = slices.Concat(w.Nodes, w.instances)
		}
		for _, v := range victims {
			v.Kill()
			t.Logf("%4.0f s: killed %s at %d of %d counts", time.Since(began).Seconds(), v.Name, w.counts.seen(), w.written)
		}
		if len(victims) == 1 {
			w.write(half)
			w.counts.await(w.written-half+1, slices.DeleteFunc(slices.Clone(w.instances), func(p *harness.Process) bool { return p == victims[0] })...)
		}
		for _, v := range victims {
			v.MustStart()
		}
		for i := range w.Nodes {
			w.WaitReady(i + 1)
		}
	}
	w.write(half)
	w.finish()
	stored := len(readStable(t, w.Kafka, "counts", kgo.FetchIsolationLevel(kgo.ReadUncommitted())))
	t.Logf("%4.0f s: %d words written, %d counts committed, %d aborted", time.Since(began).Seconds(), w.written, w.counts.seen(), stored-w.counts.seen())
}
