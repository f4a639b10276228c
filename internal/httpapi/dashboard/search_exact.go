package dashboard

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// narrowTo makes a scan of one partition read only one offset. It returns why there is no record, in case
// that none is found.
func (s *scan) narrowTo(partition *int32, at clientutil.Where) (whyNone string, _ error) {
	if partition == nil || at.Kind != clientutil.ToOffset {
		return "", badRequest{errors.New("the address of one record needs a partition and an offset")}
	}
	p := *partition
	offset := at.Offset
	first, end := s.first[p], s.end[p]
	unstable := s.unstable
	s.unstable = 0
	s.end[p] = first // nothing is read
	record := fmt.Sprintf("offset %d of partition %d", offset, p)
	switch {
	case offset < first:
		return fmt.Sprintf("The record at %s is gone: retention, compaction or a trim has deleted it. The partition now starts at offset %d.", record, first), nil
	case offset >= end+unstable:
		return fmt.Sprintf("There is no record at %s, which ends before it. If there was one, the topic was deleted and created again.", record), nil
	case offset >= end:
		return fmt.Sprintf("The record at %s is not shown, because a transaction at or before it is still open.", record), nil
	}
	s.end[p] = offset + 1
	return fmt.Sprintf("The record at %s is gone: compaction has removed it, or the offset belongs to an aborted transaction or to a transaction's marker.", record), nil
}
