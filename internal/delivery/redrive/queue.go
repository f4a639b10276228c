package redrive

import (
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/model/share"
)

// An action is what a run does with a letter. Partition describes the counted ones.
type action uint8

const (
	reopen action = iota
	duplicate
	appendCopy
	skip
	missing
	actions
)

type step struct {
	*letter
	action action
}

// A queue has the letters about one partition's jobs, and plans what to do with them. It does no I/O.
type queue struct {
	partition
	letters map[int32][]*letter // by partition of the dead-letter topic, in order
	state   *share.Group
	cursors map[int32]uint64 // those of the state's marks that belong to letters
	sent    *request         // its outcome is unknown

	total, left int64 // letters that are not late, and those of them that are unused
	counts      [actions]int64
	dropped     droppedJobs
	err         error
}

// A request is a change that uses some letters, or gives back dropped jobs.
type request struct {
	change  share.Change
	steps   []step
	dropped share.Ranges
	done    func(confirmed bool) // may be nil
}

// unused returns the letters after the state's marks, and the jobs of the late ones among them.
func (q *queue) unused() (due []*letter, later map[int64]bool) {
	q.cursors, later = map[int32]uint64{}, map[int64]bool{}
	for _, index := range slices.Sorted(maps.Keys(q.letters)) {
		letters := q.letters[index]
		i := slices.IndexFunc(letters, func(l *letter) bool { return slices.Contains(q.state.Redrives.Marks, l.mark()) })
		if i >= 0 {
			q.cursors[index] = letters[i].mark()
		}
		for _, l := range letters[i+1:] {
			if l.late {
				later[l.job] = true
			} else {
				due = append(due, l)
			}
		}
	}
	q.left = int64(len(due))
	return due, later
}

// plan decides about the checked results of unused. It changes later.
func (q *queue) plan(due []*letter, later map[int64]bool, opts Options) []step {
	steps, gone := make([]step, len(due)), map[[2]uint64]bool{}
	q.counts[missing] = 0
	for i, l := range slices.Backward(due) {
		a, record := missing, [2]uint64{uint64(l.job), l.content} // an offset can be that of several topics' records
		switch {
		case l.written < opts.SkipBefore.UnixMilli():
			steps[i] = step{l, skip}
			continue
		case l.appended:
			a = appendCopy
		case l.stored && (later[l.job] || q.state.StatusOf(l.job) == share.Available), !l.stored && gone[record]:
			a = duplicate
		case l.stored:
			a, later[l.job] = reopen, true
		case opts.AppendMissing && l.content != 0:
			a = appendCopy
		case opts.SkipMissing:
			a = skip
		default:
			q.counts[missing]++
		}
		if steps[i] = (step{l, a}); !l.stored {
			gone[record] = true
		}
	}
	return steps
}

// change returns the change for the next steps and the offsets that it reopens, and moves the cursors.
func (q *queue) change(steps []step, token uint64) (c share.Change, offsets []int64) {
	// The other marks are those of expired letters or of another dead-letter topic, and are the first to go.
	known := slices.Collect(maps.Values(q.cursors))
	marks := slices.DeleteFunc(slices.Clone(q.state.Redrives.Marks), func(mark uint64) bool { return slices.Contains(known, mark) })
	for _, s := range steps {
		if q.cursors[s.index] = s.mark(); s.action == reopen {
			offsets = append(offsets, s.job)
		}
	}
	marks = append(marks, slices.Sorted(maps.Values(q.cursors))...)
	slices.Sort(offsets)
	return share.Change{
		Op: share.Redrive, Epoch: q.state.Epoch, Start: share.Unset, Ranges: share.RangesOf(offsets),
		Redrives: share.Redrives{Count: q.state.Redrives.Count + 1, Token: token, Marks: marks[max(len(marks)-share.MaxMarks, 0):]},
	}, offsets
}

// settle ends the request that was sent, if there is one.
func (q *queue) settle(confirmed bool) {
	if q.sent == nil {
		return
	}
	if confirmed {
		q.count(q.sent.steps)
		q.dropped.count(q.sent.dropped)
	}
	if q.sent.done != nil {
		q.sent.done(confirmed)
	}
	q.sent = nil
}

func (q *queue) count(steps []step) {
	for _, s := range steps {
		if s.action != missing {
			q.counts[s.action]++
			q.left--
		}
	}
}

// recheck forgets which records were found.
func (q *queue) recheck() {
	for _, letters := range q.letters {
		for _, l := range letters {
			l.checked = l.checked && !l.stored
		}
	}
}

func (q *queue) summary() Partition {
	p := Partition{
		Topic: q.topic, Partition: q.index, Redriven: q.counts[reopen], Duplicates: q.counts[duplicate],
		Appended: q.counts[appendCopy], Skipped: q.counts[skip], Missing: q.counts[missing], Remaining: q.left - q.counts[missing],
	}
	p.Letters = p.Redriven + p.Duplicates + p.Appended + p.Skipped + q.left
	due := q.dropped.due.Jobs.Count()
	p.Dropped = q.dropped.redriven + due
	p.Redriven += q.dropped.redriven
	p.Remaining += due
	p.Repeated = q.dropped.repeated
	if p.Earlier = max(q.total-p.Letters, 0); q.err != nil {
		p.Problem = q.err.Error()
	}
	return p
}
