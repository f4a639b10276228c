// Package redrive gives failed jobs back to their share group, as a Kafka client.
//
// A letter names the offset of its job. A run reopens that offset in the group's state, so nothing is produced
// and no other reader sees the job again. The same raft entry stores a mark: a hash of the last letter used.
// The entry applies only to the state for which it was planned, so each letter is used once.
//
// Without a dead-letter topic, the state itself lists the failed jobs, and the entry takes them off that list (dropped.go).
//
// # Non-obvious
//
// A failover can write a letter twice, so only a job's last letter reopens it. A round reads the states first
// and then the rest of the letters: if a job was done in the state, it has seen all its confirmed letters.
// Letters that were written after the run began are never used, or jobs that keep failing would keep it going.
//
// The request is a tagged field of AlterShareGroupOffsets without topics, which gateways forward and
// which cannot make an older node reset anything. A mark is no offset, so each run reads the whole
// dead-letter topic. Backups and mirrors copy the marks with the finished offsets. A missing record
// stops its partition, because a later run could not return to it.
//
// A run also reads the jobs' records, and keeps an entry for each of the group's letters in memory. Two letters
// for one failure count as one, unless the second arrives after the run. If letters have no copy of their record,
// only timestamps distinguish those of a deleted topic from those of a new topic with its name.
package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

const (
	// DefaultTimeout is the default of Options.Timeout.
	DefaultTimeout = 30 * time.Second
	retryPause     = 250 * time.Millisecond
)

// Errors of Run.
var (
	ErrMissing = errors.New("letters cannot be given back")
	ErrMixed   = errors.New("some dropped jobs cannot be told from finished ones")
	// ErrNoLeader is returned only if no partition has failed for another reason.
	ErrNoLeader = errors.New("the partition's leader does not say whether it has dropped jobs: see raftsman cluster health, and then repeat the redrive")

	errLevel = fmt.Errorf("the group has no dead-letter topic, and groups remember their dropped jobs only from feature level %d: "+
		"raftsman cluster level --raise starts that, but does not return the jobs that are already dropped; "+
		"raftsman group reset delivers those again with the finished ones, and --dead-letter-topic names an earlier topic", featurelevel.DroppedJobs)
)

// Refused reports whether an error of Run stays until the caller chooses another option.
func Refused(err error) bool { return needsConsent(err) || errors.Is(err, errLevel) }

// needsConsent reports whether a partition waits for an option. A preview only reports that.
func needsConsent(err error) bool { return errors.Is(err, ErrMissing) || errors.Is(err, ErrMixed) }

// Options say what Run does.
type Options struct {
	Group           string
	DeadLetterTopic string             // by default, the group's, if it has one
	OnlyDropped     bool               // do not look for the group's dead-letter topic
	Topics          map[string][]int32 // of the jobs; no topics or no partitions mean all
	Execute         bool               // otherwise Run only counts

	// TopicMayBeMissing says that a DeadLetterTopic which does not exist has no letters. That holds for the
	// group's own, which may be created only for the first letter.
	TopicMayBeMissing bool

	// A partition with letters whose records are gone stays unchanged, unless these two cover all of them.
	// AppendMissing produces the letters' copies, with the client's partitioner. SkipMissing drops the rest.
	AppendMissing, SkipMissing bool
	// SkipBefore drops the letters that were written earlier.
	SkipBefore time.Time
	// RepeatFinished also gives back the offsets of share.Dropped.Mixed.
	RepeatFinished bool
	// Scope is that of an earlier run's Result. Jobs that failed after that run are left alone. Default: no limit.
	Scope *Scope

	Timeout time.Duration // without progress
	// OnReopen is called before the offsets of letters may be reopened, and done once that is confirmed, refused or given up.
	OnReopen func(topic string, partition int32, offsets []int64) (done func(confirmed bool))
}

// Result is what a run has done, or would do.
type Result struct {
	Group           string      `json:"group"`
	DeadLetterTopic string      `json:"dead_letter_topic"`
	Executed        bool        `json:"executed"`
	Partitions      []Partition `json:"partitions"`
	Foreign         int64       `json:"foreign"` // records that are not letters of this group
	Scope           Scope       `json:"-"`
}

// Scope bounds the failed jobs that a run has looked at. A partition that it lacks has none. A job that is dropped
// later is within it only if its offset is below that of one which was dropped before.
type Scope struct {
	LetterEnds  map[int32]int64            `json:"letter_ends"`  // offsets in the dead-letter topic
	DroppedEnds map[string]map[int32]int64 `json:"dropped_ends"` // offsets of jobs, by topic and partition
}

// Partition counts one partition's failed jobs. Letters and Dropped add up to the six fields after them.
type Partition struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Letters    int64  `json:"letters"`
	Dropped    int64  `json:"dropped"` // failed without a dead-letter topic
	Redriven   int64  `json:"redriven"`
	Duplicates int64  `json:"duplicates"` // the job has a later letter, or is in the queue already
	Appended   int64  `json:"appended"`
	Skipped    int64  `json:"skipped"`
	Missing    int64  `json:"missing"`   // the record is gone, and no option covers the letter
	Remaining  int64  `json:"remaining"` // because of Problem
	Earlier    int64  `json:"earlier"`   // used by other runs
	Repeated   int64  `json:"repeated"`  // offsets that Options.RepeatFinished has added
	Problem    string `json:"problem,omitempty"`
}

type run struct {
	Options
	client     *kgo.Client
	reader     reader
	letters    letterTopic
	progressed time.Time
}

// Run gives back the letters that no run has used, and the dropped jobs. A failure in one partition does not stop the others.
// The result has no Partitions if the letters could not be read, and is valid after any other error.
func Run(ctx context.Context, client *kgo.Client, opts Options) (Result, error) {
	opts.Timeout = cmp.Or(opts.Timeout, DefaultTimeout)
	r := &run{Options: opts, client: client, reader: newReader(client, opts.Timeout)}
	if err := r.findTopic(ctx); err != nil {
		return Result{}, err
	}
	r.letters = newLetterTopic(r.Options)
	if err := r.letters.catchUp(ctx, r.reader); err != nil {
		return Result{}, err
	}
	scope := Scope{LetterEnds: maps.Clone(r.letters.next), DroppedEnds: make(map[string]map[int32]int64)}
	if r.Scope != nil {
		scope.LetterEnds = r.Scope.LetterEnds
	}
	if err := r.findDropped(ctx); err != nil {
		return Result{}, err
	}
	queues := r.letters.sortedQueues()
	reachable := slices.DeleteFunc(slices.Clone(queues), func(q *queue) bool { return q.err != nil })
	err := r.rounds(ctx, reachable)
	var leaderless error
	result := Result{Group: r.Group, DeadLetterTopic: r.DeadLetterTopic, Executed: r.Execute, Partitions: []Partition{}, Foreign: r.letters.foreign, Scope: scope}
	for _, q := range queues {
		q.settle(false)
		if q.dropped.end > 0 {
			if scope.DroppedEnds[q.topic] == nil {
				scope.DroppedEnds[q.topic] = make(map[int32]int64)
			}
			scope.DroppedEnds[q.topic][q.index] = q.dropped.end
		}
		if p := q.summary(); p != (Partition{Topic: q.topic, Partition: q.index}) {
			result.Partitions = append(result.Partitions, p)
		}
		fails := r.Execute || !needsConsent(q.err)
		if q.err == nil || !fails {
			continue
		}
		named := fmt.Errorf("%s/%d: %w", q.topic, q.index, q.err)
		if errors.Is(q.err, ErrNoLeader) {
			leaderless = cmp.Or(leaderless, named)
		} else {
			err = cmp.Or(err, named)
		}
	}
	return result, cmp.Or(err, leaderless)
}

func (r *run) findTopic(ctx context.Context) error {
	if r.DeadLetterTopic != "" || r.OnlyDropped {
		return nil
	}
	r.TopicMayBeMissing = true
	err := retry(ctx, r.Timeout, func(ctx context.Context) error {
		c := clientutil.GroupConfigs(ctx, r.client, []string{r.Group})[r.Group]
		r.DeadLetterTopic = strings.TrimSpace(c.Effective[config.DeadLetterTopic])
		return c.Err
	})
	if err != nil {
		return fmt.Errorf("get the group's settings: %w", err)
	}
	return nil
}

// rounds works on the queues until each is finished or has failed, or until none makes progress any more.
func (r *run) rounds(ctx context.Context, queues []*queue) error {
	for r.progressed = time.Now(); ; {
		last := time.Since(r.progressed) >= r.Timeout
		for _, q := range queues {
			q.err = r.inspect(ctx, q)
		}
		if err := r.letters.catchUp(ctx, r.reader); err != nil {
			return err
		}
		for _, q := range queues {
			if q.err == nil && q.total > 0 {
				q.err = r.advance(ctx, q)
			}
			if q.err == nil {
				q.err = r.advanceDropped(ctx, q)
			}
		}
		queues = slices.DeleteFunc(queues, func(q *queue) bool { return !temporary(q.err) })
		if len(queues) == 0 || last && time.Since(r.progressed) >= r.Timeout {
			return nil
		}
		if err := pace.Sleep(ctx, retryPause); err != nil {
			return err
		}
	}
}

// temporary reports whether there is an error that another attempt may not meet.
func temporary(err error) bool {
	return clientutil.Retriable(err) && !needsConsent(err) && !errors.As(err, new(lasting))
}

// lasting marks an error as not temporary.
type lasting struct{ error }

// retry repeats a request after temporary errors.
func retry(ctx context.Context, timeout time.Duration, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if err := request(ctx); !temporary(err) || pace.Sleep(ctx, retryPause) != nil {
			return err
		}
	}
}
