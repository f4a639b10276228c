package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/jobs"
)

// released has a node's problems in the fields of versions up to 0.4.0, which know no Condition.Problems.
type released struct {
	Jobs        []releasedJob  `json:"jobs,omitempty"`
	StatusError string         `json:"status_error,omitempty"`
	Store       []releasedCase `json:"store,omitempty"`
	Mirrors     []releasedCase `json:"mirrors,omitempty"`
	Shares      struct {
		Letters []releasedLetters `json:"letters,omitempty"`
		Scarce  int64             `json:"scarce,omitempty"`
	} `json:"shares,omitzero"`
}

type releasedLetters struct {
	Group     string `json:"group"`
	Letters   int64  `json:"letters"`
	Partition string `json:"partition"`
	Seconds   int64  `json:"seconds"`
	Cause     string `json:"cause"`
	Remedy    string `json:"remedy,omitempty"`
}

type releasedJob struct {
	What     string `json:"what"`
	Remedy   string `json:"remedy"`
	Harmless bool   `json:"harmless,omitempty"`
	Count    int    `json:"count"`
	Cause    string `json:"cause"`
	Seconds  int64  `json:"seconds"`
}

// releasedCase is a problem of tiered storage or a mirror.
type releasedCase struct {
	Why        string   `json:"why"`
	Subject    string   `json:"subject"` // the mirror or topic
	Offsets    int64    `json:"offsets,omitempty"`
	Detail     string   `json:"detail"`
	Seconds    int64    `json:"seconds"`
	Partitions []string `json:"partitions,omitempty"`
	More       int      `json:"more,omitempty"`
	Peer       int32    `json:"peer,omitempty"` // the node at fault
}

// appendTo ignores a value of Why that the table lacks.
func (r releasedCase) appendTo(all []jobs.Problem, field string) []jobs.Problem {
	i := slices.IndexFunc(jobs.Table, func(k *jobs.Kind) bool { return k.Released == field+" "+r.Why })
	if i < 0 {
		return all
	}
	p := jobs.Problem{Kind: *jobs.Table[i], Cause: r.Detail, Seconds: r.Seconds, More: r.More, Amount: r.Offsets}
	if p.Mirror = r.Subject; strings.Contains(p.What, "$TOPIC") {
		p.Mirror, p.Topic = "", r.Subject
	}
	if p.Partitions = r.Partitions; r.Peer != 0 {
		p.Nodes = []int32{r.Peer}
	}
	return append(all, p)
}

// SetProblems also sets the fields that earlier versions read.
func (c *Condition) SetProblems(all []jobs.Problem) {
	c.Problems = all
	for _, p := range all {
		field, why, _ := strings.Cut(p.Released, " ")
		r := releasedCase{Why: why, Detail: p.Cause, Seconds: p.Seconds, Partitions: p.Partitions, More: p.More}
		switch field {
		case "store":
			if len(p.Nodes) > 0 {
				r.Peer = p.Nodes[0]
			}
			c.Store = append(c.Store, r)
		case "mirrors":
			r.Subject, r.Offsets = cmp.Or(p.Mirror, p.Topic), p.Amount
			c.Mirrors = append(c.Mirrors, r)
		case "letters":
			c.Shares.Letters = append(c.Shares.Letters, releasedLetters{p.Group, p.Amount, p.Partitions[0], p.Seconds, p.Cause, p.Advice})
		case "scarce":
			c.Shares.Scarce = p.Amount
		case "status_error":
			c.StatusError = p.Cause
		default:
			c.Jobs = append(c.Jobs, asJob(p))
		}
	}
}

// asJob fills in a row's templates, because earlier versions show a job's text as it is.
func asJob(p jobs.Problem) releasedJob {
	cause := p.Cause
	p.What, p.Cause = strings.TrimSuffix(strings.TrimPrefix(p.What, jobs.JobPrefix), jobs.JobSuffix), ""
	p.What, p.Remedy = strings.ReplaceAll(p.What, "$NODES", "the node"), strings.ReplaceAll(p.Remedy, "$NODES", "the node")
	p.What = strings.ReplaceAll(p.What, "group $GROUP", "a group") // they show it to any reader
	f := new(Input).finding(p)
	return releasedJob{f.What, f.Do, f.Severity == Info, p.Count, cause, p.Seconds}
}

// problems returns those of a node of any version. No cause of an earlier one is scoped.
func (c *Condition) problems(node int32) (all []jobs.Problem) {
	if len(c.Problems) > 0 {
		return c.Problems
	}
	for _, j := range c.Jobs {
		all = append(all, jobs.Problem{Kind: jobs.Job(jobs.Kind{What: j.What, Remedy: j.Remedy}, j.Harmless), Count: j.Count, Cause: j.Cause, Seconds: j.Seconds})
	}
	for _, r := range c.Store {
		all = r.appendTo(all, "store")
	}
	for _, r := range c.Mirrors {
		all = r.appendTo(all, "mirrors")
	}
	for _, l := range c.Shares.Letters {
		about := jobs.Subjects{Group: l.Group, Partitions: []string{l.Partition}}
		all = append(all, jobs.Problem{Kind: *jobs.DeadLetters, Subjects: about, Amount: l.Letters, Cause: l.Cause, Advice: l.Remedy, Seconds: l.Seconds})
	}
	if c.Shares.Scarce > 0 {
		all = append(all, jobs.Problem{Kind: *jobs.ShareState, Amount: c.Shares.Scarce})
	}
	if c.StatusError != "" {
		all = append(all, jobs.Problem{Kind: *jobs.Status, Subjects: jobs.Subjects{Key: fmt.Sprint("status/", node)}, Cause: c.StatusError})
	}
	for i := range all {
		all[i].Scoped = false
	}
	return all
}
