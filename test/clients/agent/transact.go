package agent

import (
	"context"
	"fmt"
)

// transactor is a client's transactional producer.
type transactor interface {
	// write begins a transaction and returns once the records are acknowledged.
	write(ctx context.Context, records []Record) error
	// consume takes the next record of the job's Source, and adds the offset after it to the transaction.
	consume(ctx context.Context) error
	end(ctx context.Context, commit bool) error
}

// transact is the operation of that name in every language. It runs one transaction for each of
// j.Commits. Transaction i writes the number j.First+i to each of j.Count partitions, consumes one
// record if the job has a Source, sends the event open, and ends.
func transact(ctx context.Context, j Job, emit Emit, t transactor) error {
	work := context.WithoutCancel(ctx)
	for i, commit := range j.Commits {
		var records []Record
		for p := range int32(j.Count) {
			records = append(records, Record{Partition: p, Value: fmt.Append(nil, j.First+i)})
		}
		if err := t.write(work, records); err != nil {
			return fmt.Errorf("write transaction %d: %w", i, err)
		}
		if j.Source != "" {
			if err := t.consume(work); err != nil {
				return fmt.Errorf("consume in transaction %d: %w", i, err)
			}
		}
		emit(Event{Kind: "open"})
		if j.Hold {
			<-ctx.Done()
		}
		if err := t.end(work, commit); err != nil {
			return fmt.Errorf("end transaction %d: %w", i, err)
		}
	}
	return nil
}
