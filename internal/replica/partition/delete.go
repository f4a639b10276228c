package partition

import (
	"errors"
	"fmt"
)

// ErrPolicy refuses DeleteRecords for a topic that is only compacted.
var ErrPolicy = errors.New("can not be deleted due to the configured policy: the topic's cleanup.policy must include delete")

// DeleteRecords raises the log start to offset, or to the high watermark for -1,
// and returns the log start once that is committed and applied here. The log
// start never goes back: an offset below it changes nothing. Errors:
// ErrNotLeader, ErrOutOfRange above the high watermark, ErrPolicy, ErrMirrored, ErrSealed, ErrStorage.
func (p *Partition) DeleteRecords(offset int64) (logStart int64, err error) {
	p.mu.Lock()
	o, leading, s := p.offsets, p.leading, p.currentSettings()
	p.mu.Unlock()
	if offset == -1 {
		offset = o.HighWatermark
	}
	switch refusal := p.Mirror().Refusal(); {
	case !leading:
		return -1, ErrNotLeader
	case refusal != nil:
		return -1, refusal
	case s.CleanupCompact && !s.CleanupDelete:
		return -1, fmt.Errorf("records of partition %s-%d %w", p.cfg.Topic, p.cfg.Index, ErrPolicy)
	case offset < 0 || offset > o.HighWatermark:
		return -1, ErrOutOfRange
	case offset <= o.Start:
		return o.Start, nil
	}
	if err := p.commit(nil, kindLogStart, offset); err != nil {
		return -1, err
	}
	o, _ = p.Offsets()
	return o.Start, nil
}
