package clients

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/test/clients/agent"
)

// transactionRows are the matrix's rows about transactions.
var transactionRows = []row{
	{"transactions: commit", commitOnly},
	{"transactions: commit and abort in turn", commitAndAbort},
	{"`read_committed`", readCommitted},
	{"offsets in a transaction", offsetsInTransaction},
	{"a new producer fences the old one", fencing},
}

// transactions returns a job whose transactions write the numbers from first on to two partitions.
func (tr trial) transactions(first int, commits ...bool) agent.Job {
	return tr.with("transact", func(j *agent.Job) { j.Transactional, j.Count, j.First, j.Commits = tr.topic, 2, first, commits })
}

// leaveOpen starts a transaction that writes the number, and returns while it is open. It ends
// when the agent leaves.
func (tr trial) leaveOpen(ctx context.Context, client string, number int, commit bool) (*run, error) {
	job := tr.transactions(number, commit)
	job.Hold = true
	opened := make(chan struct{})
	open := sync.OnceFunc(func() { close(opened) })
	r, err := start(client, job, func(e agent.Event) {
		if e.Kind == "open" {
			open()
		}
	})
	if err != nil {
		return nil, err
	}
	select {
	case <-opened:
		return r, nil
	case <-r.done:
		return nil, r.ended()
	case <-ctx.Done():
		r.kill()
		return nil, fmt.Errorf("%s opened no transaction; it wrote: %s", client, tail(r.stderr.String()))
	}
}

// holds checks all values of both partitions as a committed and as an uncommitted reader sees them.
// It appends a record to each, which a committed reader reaches only if no transaction is open.
func (tr trial) holds(ctx context.Context, committed, written []string) error {
	const end = "end"
	for p := range int32(2) {
		if err := tr.cl.ProduceSync(ctx, &kgo.Record{Topic: tr.topic, Partition: p, Value: []byte(end)}).FirstErr(); err != nil {
			return err
		}
		for isolation, want := range map[kgo.IsolationLevel][]string{kgo.ReadCommitted(): committed, kgo.ReadUncommitted(): written} {
			records, err := tr.readPartition(ctx, p, len(want)+1, kgo.FetchIsolationLevel(isolation))
			if err != nil {
				return fmt.Errorf("partition %d at isolation level %v: %w", p, isolation, err)
			}
			var got []string
			for _, r := range records {
				got = append(got, string(r.Value))
			}
			if want := append(slices.Clip(want), end); !slices.Equal(got, want) {
				return fmt.Errorf("partition %d at isolation level %v has %q, want %q", p, isolation, got, want)
			}
		}
	}
	return nil
}

func commitOnly(ctx context.Context, tr trial) error {
	if err := tr.create(ctx, tr.topic, 2); err != nil {
		return err
	}
	if _, err := tr.do(ctx, tr.transactions(0, true, true)); err != nil {
		return err
	}
	return tr.holds(ctx, []string{"0", "1"}, []string{"0", "1"})
}

func commitAndAbort(ctx context.Context, tr trial) error {
	if err := tr.create(ctx, tr.topic, 2); err != nil {
		return err
	}
	if _, err := tr.do(ctx, tr.transactions(0, true, false, true, false)); err != nil {
		return err
	}
	return tr.holds(ctx, []string{"0", "2"}, []string{"0", "1", "2", "3"})
}

// readCommitted has the client skip an aborted transaction, and one that is aborted only after a
// later record was written.
func readCommitted(ctx context.Context, tr trial) error {
	if err := tr.create(ctx, tr.topic, 2); err != nil {
		return err
	}
	if _, err := do(ctx, "franz-go", tr.transactions(0, true, false, true)); err != nil {
		return err
	}
	open, err := tr.leaveOpen(ctx, "franz-go", 3, false)
	if err != nil {
		return err
	}
	defer open.kill()
	if err := tr.cl.ProduceSync(ctx, &kgo.Record{Topic: tr.topic, Value: []byte("plain")}).FirstErr(); err != nil {
		return err
	}
	reads := func(want ...string) error {
		e, err := tr.do(ctx, tr.with("consume", func(j *agent.Job) { j.Committed, j.Count = true, len(want) }))
		var got []string
		for _, r := range e.Records {
			got = append(got, string(r.Value))
		}
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("read %q, want %q", got, want)
		}
		return err
	}
	if err := reads("0", "2"); err != nil {
		return fmt.Errorf("while a transaction is open: %w", err)
	}
	if _, err := open.leave(ctx); err != nil {
		return err
	}
	return reads("0", "2", "plain")
}

// offsetsInTransaction has the client consume one record in each of three transactions, and abort the last.
func offsetsInTransaction(ctx context.Context, tr trial) error {
	source := tr
	source.topic += "-source"
	if err := errors.Join(tr.create(ctx, tr.topic, 2), tr.create(ctx, source.topic, 1)); err != nil {
		return err
	}
	if err := source.write(ctx, 1, 3); err != nil {
		return err
	}
	job := tr.transactions(0, true, true, false)
	job.Source = source.topic
	if _, err := tr.do(ctx, job); err != nil {
		return err
	}
	offsets, err := tr.adm.FetchOffsets(kadm.RequireStable(ctx), tr.group)
	if err != nil {
		return err
	}
	if o, _ := offsets.Lookup(source.topic, 0); o.At != 2 || o.Err != nil {
		return fmt.Errorf("the committed offset is %d (%v), want 2", o.At, o.Err)
	}
	return tr.holds(ctx, []string{"0", "1"}, []string{"0", "1", "2"})
}

// fenced is how clients report PRODUCER_FENCED and INVALID_PRODUCER_EPOCH. sarama has no text for the first.
var fenced = regexp.MustCompile(`(?i)fenced|old epoch|newer producer|code = 90`)

// fencing starts a second producer with the id of one whose transaction is open. The first must be
// unable to commit, and say why.
func fencing(ctx context.Context, tr trial) error {
	if err := tr.create(ctx, tr.topic, 2); err != nil {
		return err
	}
	old, err := tr.leaveOpen(ctx, tr.client, 0, true)
	if err != nil {
		return err
	}
	defer old.kill()
	if _, err := tr.do(ctx, tr.transactions(1, true)); err != nil {
		return err
	}
	if _, err := old.leave(ctx); err == nil || !fenced.MatchString(err.Error()) {
		return fmt.Errorf("the commit of the old producer: %v, want %q", err, fenced)
	}
	return tr.holds(ctx, []string{"1"}, []string{"0", "1"})
}

// throughGateway tries those of the rows that the client has, with the gateway as its only broker.
func throughGateway(rows ...row) feature {
	return func(ctx context.Context, tr trial) error {
		result := agent.ErrNone
		for i, r := range rows {
			one := tr
			one.brokers = []string{tr.gateway}
			one.topic, one.group = fmt.Sprint(tr.topic, "-", i), fmt.Sprint(tr.group, "-", i)
			if err := r.try(ctx, one); err == nil {
				result = nil
			} else if !errors.Is(err, agent.ErrNone) {
				return fmt.Errorf("%s: %w", r.name, err)
			}
		}
		return result
	}
}
