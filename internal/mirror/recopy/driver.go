package recopy

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	// stepTimeout is how long a step may go without progress. It covers elections.
	stepTimeout       = time.Minute
	retryInterval     = 250 * time.Millisecond
	targetsPerRequest = 100
)

// A Driver carries out a recopy.
type Driver struct {
	Call func(context.Context, Request) (Response, error)
	// Connect approves the recopy of some partitions, and returns a client of their cluster, which Run closes.
	Connect func(partitions int) (*kgo.Client, error)
	// Dir takes the saved records. If it is empty, they are discarded.
	Dir  string
	FS   vfs.FS
	Note func(string)
}

// An Outcome says what became of a partition.
type Outcome struct {
	Partition
	Emptied bool    `json:"emptied"`
	Files   []File  `json:"files,omitempty"`
	Groups  []Group `json:"groups,omitempty"`
}

func (o *Outcome) due() bool { return o.Halt != "" && o.Refused == "" && !o.Emptied }

// Run returns once each selected partition is emptied or refused. The outcomes are valid with an error too.
func (d *Driver) Run(ctx context.Context, selection Request) ([]*Outcome, error) {
	listed, err := d.Call(ctx, selection)
	if err != nil {
		return nil, err
	}
	all, unprepared := []*Outcome{}, []*Outcome(nil)
	for _, p := range listed.Partitions {
		o := &Outcome{Partition: p}
		if all = append(all, o); o.due() && !o.Emptying {
			unprepared = append(unprepared, o)
		}
	}
	if len(unprepared) > 0 {
		if err := d.prepare(ctx, unprepared); err != nil {
			return all, err
		}
		if err := d.recheck(ctx, selection, unprepared); err != nil {
			return all, fmt.Errorf("nothing was emptied: %w", err)
		}
	}
	for some := range slices.Chunk(all, targetsPerRequest) {
		if err := d.empty(ctx, slices.Clone(some)); err != nil {
			return all, err
		}
	}
	return all, nil
}

func (d *Driver) prepare(ctx context.Context, all []*Outcome) error {
	client, err := d.Connect(len(all))
	if err != nil {
		return err
	}
	defer client.Close()
	for _, o := range all {
		r := reader{client, o.Partition}
		if _, err = r.leader(ctx); err == nil && d.Dir != "" { // the topic's id shows that this is the right cluster
			d.Note(fmt.Sprintf("saving %s/%d from offset %d", o.Topic, o.Target.Partition, o.From))
			o.Files, err = save(ctx, d.FS, d.Dir, o.Target, r.each)
		}
		if err != nil {
			return fmt.Errorf("nothing was emptied: %s/%d: %w", o.Topic, o.Target.Partition, err)
		}
	}
	if err := moveGroups(ctx, client, all); err != nil {
		return fmt.Errorf("nothing was emptied: %w", err)
	}
	return nil
}

// recheck refuses the partitions whose source has lost records during the confirmation or the saving, which can take hours.
func (d *Driver) recheck(ctx context.Context, selection Request, prepared []*Outcome) error {
	listed, err := d.Call(ctx, selection)
	from := make(map[Target]int64, len(listed.Partitions))
	for _, p := range listed.Partitions {
		from[p.Target] = p.From
	}
	for _, o := range prepared {
		if now, ok := from[o.Target]; ok && now < o.From {
			o.Refused = fmt.Sprintf("the source now lacks records from offset %d on: run the command again", now)
		}
	}
	return err
}

// empty repeats the request until the leaders report its result.
func (d *Driver) empty(ctx context.Context, left []*Outcome) error {
	for began := time.Now(); ; {
		if left = slices.DeleteFunc(left, func(o *Outcome) bool { return !o.due() }); len(left) == 0 {
			return nil
		}
		var req Request
		for _, o := range left {
			req.Empty = append(req.Empty, o.Target)
		}
		if time.Since(began) > stepTimeout {
			return fmt.Errorf("the leader of %s/%d has not confirmed that it is emptied: see raftsman cluster health, and run the command again", req.Empty[0].Topic, req.Empty[0].Partition)
		}
		resp, err := d.Call(ctx, req)
		if err != nil {
			return err
		}
		for i := range min(len(left), len(resp.Partitions)) {
			left[i].update(resp.Partitions[i])
		}
		if err := pace.Sleep(ctx, retryInterval); err != nil {
			return err
		}
	}
}

func (o *Outcome) update(now Partition) {
	switch {
	case now.TopicID != o.TopicID:
		o.Refused = "its topic was deleted meanwhile"
	case now.Epoch < o.Epoch: // no leader, or a deposed one
	case now.Recopies > o.Recopies:
		o.Emptied, o.Emptying, o.Recopies = true, false, now.Recopies
	default:
		o.Refused = now.Refused
	}
}
