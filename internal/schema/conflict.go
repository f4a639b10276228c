package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The limits of one call of Parse or Conflicts. Work is counted and not timed, so that all nodes agree.
const (
	maxSteps         = 8 << 20
	entrySteps       = 20 // the price of keeping a verdict or a conflict in memory
	maxCheckDepth    = 2000
	maxConflicts     = 20
	maxConflictBytes = 300 // of a path, and of a reason
)

var errTooComplex = errors.New("the schema is too complex; split or simplify it")

// Conflict is one reason why a reader may be unable to read a writer's data.
type Conflict struct {
	Path   string // such as Order.customer.email or /properties/age; empty for the whole schema
	Reason string
}

func (c Conflict) String() string {
	if c.Path == "" {
		return c.Reason
	}
	return c.Path + ": " + c.Reason
}

// conflict returns one conflict without a path. Callers add the path with checker.under.
func conflict(format string, args ...any) []Conflict {
	return []Conflict{{Reason: clip(fmt.Sprintf(format, args...), maxConflictBytes)}}
}

// conflicts is a list without duplicates, of at most maxConflicts.
type conflicts []Conflict

func (list *conflicts) add(more []Conflict) {
	for _, c := range more {
		if len(*list) < maxConflicts && !slices.Contains(*list, c) {
			*list = append(*list, c)
		}
	}
}

// budget counts work. Once err is set it stays set, and the result of the work must be discarded.
type budget struct {
	spent     int
	cancelled func() error
	err       error
}

func newBudget(ctx context.Context) *budget { return &budget{cancelled: ctx.Err} }

// spend reports whether the work may go on.
func (b *budget) spend(steps int) bool {
	if b.spent += steps; b.err == nil && b.spent > maxSteps {
		b.err = errTooComplex
	} else if b.err == nil {
		b.err = b.cancelled()
	}
	return b.err == nil
}

// checker holds the state of one comparison of two schemas, either of which may be recursive.
type checker struct {
	*budget
	verdicts map[any][]Conflict
	passed   []any // the keys of verdicts without conflicts, oldest first
	depth    int
}

func newChecker(ctx context.Context) *checker {
	return &checker{budget: newBudget(ctx), verdicts: make(map[any][]Conflict)}
}

// stopped is the verdict of every comparison after the budget has ended.
var stopped = conflict("the check was stopped")

// once remembers the verdict of compare under a key. The caller must not change the result.
//
// A comparison that meets itself assumes that it passes. This is sound if it has descended into a part of the
// data meanwhile, because data is finite. If it fails, the verdicts that may rest on the assumption are dropped.
func (c *checker) once(key any, compare func() []Conflict) []Conflict {
	if found, ok := c.verdicts[key]; ok && c.spend(1) {
		return found
	}
	if c.depth == maxCheckDepth {
		c.spend(maxSteps)
	}
	if !c.spend(entrySteps) {
		return stopped
	}
	first := len(c.passed)
	c.verdicts[key], c.passed = nil, append(c.passed, key)
	c.depth++
	found := compare()
	c.depth--
	if len(found) > 0 {
		for _, later := range c.passed[first:] {
			delete(c.verdicts, later)
		}
		c.verdicts[key], c.passed = found, c.passed[:first]
	}
	return found
}

// under returns a copy of conflicts, with a prefix before each path.
func (c *checker) under(prefix string, found []Conflict) []Conflict {
	c.spend(entrySteps * len(found))
	found = slices.Clone(found)
	for i := range found {
		found[i].Path = clip(clip(prefix, maxConflictBytes)+found[i].Path, maxConflictBytes)
	}
	return found
}

// finish turns the verdict of the outermost comparison into the result of Conflicts.
func (c *checker) finish(found []Conflict) []Conflict {
	if c.err != nil {
		var path string
		if len(found) > 0 {
			path = found[max(slices.IndexFunc(found, func(f Conflict) bool { return f.Reason == stopped[0].Reason }), 0)].Path
		}
		found = []Conflict{{path, "the reader cannot be compared with the writer: " + c.err.Error()}}
	}
	found = slices.Clone(found)
	for i := range found {
		found[i].Path = strings.TrimPrefix(found[i].Path, ".")
	}
	return found
}
