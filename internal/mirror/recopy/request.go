// Package recopy is the client's side of raftsman mirror recopy (docs/adr/0064). Each step may be repeated.
//
//  1. List the halted partitions (driver.go).
//  2. Save their records (save.go).
//  3. Move consumer groups back to where the records may differ (groups.go).
//  4. Have each partition emptied, if it still has the same halt.
//
// # Non-obvious
//
//   - The client saves records and moves groups first, so its own rights apply, and a killed command
//     forgets no work.
//   - A moved offset keeps its origin, or the mirror would keep a group that the source has deleted.
//   - Each life of a log has its own file names, so apply changes no file, and transfers and repairs
//     never mix two lives. Objects are given up as when tiering is disabled.
//   - Share groups restart at the log start. A start beyond the end would skip new records after a
//     forced promotion.
package recopy

import "errors"

// Request is the body of POST /mirrors/NAME/recopy. It changes nothing without Empty.
type Request struct {
	Topic     string `json:"topic,omitempty"`
	Partition *int32 `json:"partition,omitempty"`
	// Empty has targets from an earlier Response. Their records are destroyed.
	Empty []Target `json:"empty,omitempty"`
}

// Validate checks that the fields fit together.
func (r Request) Validate() error {
	switch {
	case r.Partition != nil && (r.Topic == "" || *r.Partition < 0):
		return errors.New("a partition needs a topic, and must not be negative")
	case r.Topic != "" && len(r.Empty) > 0:
		return errors.New(`give either "topic" or "empty"`)
	}
	return nil
}

// A Target is one halt of a partition.
type Target struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Halt      string `json:"halt,omitempty"` // an id; empty unless it has halted for good
}

// Response has the partitions that the request names, or else those that have halted or have no leader.
// It describes them as they were before the request.
type Response struct {
	Partitions []Partition `json:"partitions"`
}

// Partition is what a leader says about a mirrored partition.
type Partition struct {
	Target
	TopicID string `json:"topic_id"`          // the local one
	Epoch   int32  `json:"leader_epoch"`      // 0 if no leader has responded
	Start   int64  `json:"start"`             // the log start
	Reason  string `json:"reason,omitempty"`  // of the halt
	Refused string `json:"refused,omitempty"` // why it cannot be copied again now
	// The source may lack the records from the offset From on, up to and excluding End.
	From     int64 `json:"from"`
	End      int64 `json:"end"`
	Recopies int64 `json:"recopies"`           // how often it was emptied
	Emptying bool  `json:"emptying,omitempty"` // an earlier request has decided that
}
