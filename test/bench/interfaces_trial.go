package main

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const wayPartitions = 6

// A way is one feature through one interface. It moves all records of a data set.
type way struct {
	name string
	// after is the way whose topic or backup this one reads. It is nil for one that writes the data set.
	after *way
	// restores is set if the way writes, although it comes after another.
	restores bool
	// prepare does what is not timed, and returns what is.
	prepare func(ctx context.Context, t *trial) (timed, error)
}

// A timed action returns the CPU time of its client.
type timed func() (time.Duration, error)

func (w *way) writes() bool { return w.after == nil || w.restores }

// reference is the way against which w is measured.
func (w *way) reference() *way {
	if w.writes() {
		return kcatWrite
	}
	return kcatRead
}

// topic is the one that w writes, or else reads.
func (w *way) topic() string {
	if !w.writes() {
		return w.after.topic()
	}
	return fmt.Sprintf("t%08x", crc32.ChecksumIEEE([]byte(w.name)))
}

// trials runs ways on one cluster, each at most once.
type trials struct {
	*site
	set   *dataSet
	spent map[*way]cpuTime
}

// A trial is one run of a way.
type trial struct {
	*trials
	way *way
}

// warmUp keeps what a new cluster does only once from counting for kcat, which comes first, or for any other way.
func (all *trials) warmUp(ctx context.Context) error {
	write := &way{name: "the first write", prepare: kcatWrite.prepare}
	if _, err := all.cost(ctx, &way{name: "the first read", after: write, prepare: kcatRead.prepare}); err != nil {
		return err
	}
	return all.commit(ctx, write.topic(), wayPartitions) // creates the topic of offsets
}

func (all *trials) cost(ctx context.Context, w *way) (cpuTime, error) {
	if spent, ok := all.spent[w]; ok {
		return spent, nil
	}
	if w.after != nil {
		if _, err := all.cost(ctx, w.after); err != nil {
			return cpuTime{}, err
		}
	}
	spent, err := (&trial{trials: all, way: w}).run(ctx)
	if err != nil {
		return spent, fmt.Errorf("%s: %w", w.name, err)
	}
	all.spent[w] = spent
	return spent, nil
}

func (t *trial) run(ctx context.Context) (spent cpuTime, _ error) {
	if t.way.after == nil {
		if err := t.createTopic(ctx); err != nil {
			return spent, err
		}
	}
	action, err := t.way.prepare(ctx, t)
	if err != nil {
		return spent, err
	}
	before, err := t.serverCPU()
	if err != nil {
		return spent, err
	}
	if spent.client, err = action(); err != nil {
		return spent, err
	}
	after, err := t.serverCPU()
	spent.servers = after - before
	if err != nil || !t.way.writes() {
		return spent, err
	}
	return spent, t.checkWritten(ctx)
}

func (t *trial) createTopic(ctx context.Context) error {
	t.client.topic = t.way.topic()
	if _, err := t.client.adm.CreateTopic(ctx, wayPartitions, t.client.replicas, nil, t.client.topic); err != nil {
		return err
	}
	return t.ps.until(ctx, "the topic's leaders", time.Minute, func(ctx context.Context) error {
		_, err := t.client.leaders(ctx)
		return err
	})
}

func (t *trial) checkWritten(ctx context.Context) error {
	return t.ps.until(ctx, "the written records", 10*time.Second, func(ctx context.Context) error {
		ends, err := t.client.adm.ListEndOffsets(ctx, t.way.topic())
		if err != nil {
			return err
		}
		written := 0
		ends.Each(func(end kadm.ListedOffset) { written += int(end.Offset) })
		return expectRecords(written, t.set.count)
	})
}

func expectRecords(got, want int) error {
	if got != want {
		return fmt.Errorf("%d records instead of %d", got, want)
	}
	return nil
}

// A shellLine is a program's arguments, between spaces. Those that begin with $ are the trial's.
type shellLine string

func (t *trial) expand(line shellLine) []string {
	variables := map[string]string{
		"TOPIC": t.way.topic(), "BROKER": t.client.addrs[0], "GATEWAY": t.gateway,
		"DATA": t.set.dir, "SCRATCH": t.ps.dir, "RARE": rareAction,
	}
	if t.way.after != nil {
		variables["SOURCE"] = t.way.after.topic()
	}
	args := strings.Fields(string(line))
	for i, arg := range args {
		args[i] = os.Expand(arg, func(name string) string { return variables[name] })
	}
	return args
}

// A program is a way's client in a process of its own.
type program struct {
	before shellLine // is not timed; may be empty
	line   shellLine
	piped  string // the data set's file that it reads from a pipe; may be empty
	// perRecord is what it prints once for each record; empty if it prints none.
	perRecord string
	filtered  bool // it prints only the records with rareAction
}

func (p program) prepare(ctx context.Context, t *trial) (timed, error) {
	if slices.Contains(strings.Fields(string(p.line)), "$GATEWAY") {
		if err := t.startGateway(ctx); err != nil {
			return nil, err
		}
	}
	if p.before != "" {
		if err := runClient(t.command(ctx, t.expand(p.before)...), nil, nil); err != nil {
			return nil, err
		}
	}
	var stdin io.Reader
	if p.piped != "" {
		stdin = bytes.NewReader(t.set.files[p.piped])
	}
	return func() (time.Duration, error) {
		cmd := t.command(ctx, t.expand(p.line)...)
		printed := &markCounter{mark: []byte(p.perRecord)}
		if err := runClient(cmd, stdin, printed); err != nil {
			return 0, err
		}
		used := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		if p.perRecord == "" {
			return used, nil
		}
		return used, expectRecords(printed.count, t.set.wanted(p.filtered))
	}, nil
}

// markCounter counts a text in a stream.
type markCounter struct {
	mark  []byte
	tail  []byte // what may begin a mark
	count int
}

func (c *markCounter) Write(b []byte) (int, error) {
	if len(c.mark) > 0 {
		c.tail = append(c.tail, b...)
		c.count += bytes.Count(c.tail, c.mark)
		c.tail = slices.Delete(c.tail, 0, max(len(c.tail)-len(c.mark)+1, 0))
	}
	return len(b), nil
}

// inProcess times a client in this process. It returns how many records it has moved.
func inProcess(want int, client func() (int, error)) timed {
	runtime.GC() // of what was prepared
	return func() (time.Duration, error) {
		before, err := ownCPU()
		if err != nil {
			return 0, err
		}
		got, err := client()
		if err != nil {
			return 0, err
		}
		after, err := ownCPU()
		if err != nil {
			return 0, err
		}
		return after - before, expectRecords(got, want)
	}
}
