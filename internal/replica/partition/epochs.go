package partition

import "sort"

// epochStart is the offset at which a leader epoch (its raft term) begins.
type epochStart struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start"`
}

// epochs is a partition's leader epochs, ascending. An epoch without records is replaced by the next.
type epochs []epochStart

func (e epochs) begin(epoch int32, start int64) epochs {
	if n := len(e); n > 0 {
		if e[n-1].Epoch >= epoch {
			return e
		}
		if e[n-1].Start == start {
			e = e[:n-1]
		}
	}
	return append(e[:len(e):len(e)], epochStart{epoch, start})
}

// end implements OffsetForLeaderEpoch (KIP-101, KIP-320). It returns the largest epoch up to the
// requested one and the offset after its last record, or -1 for both if unknown. No leader has epoch 0,
// but clients assume it for new topics, so it stands for the first epoch.
//
// Epoch 0, which Kafka begins with and nobody leads in here, stands for the first
// one: clients have it made up for new topics.
func (e epochs) end(epoch, current int32, next int64) (int32, int64) {
	if epoch > current || epoch < 0 {
		return -1, -1
	}
	if epoch == current {
		return epoch, next
	}
	if epoch == 0 && len(e) > 0 && e[0].Start == 0 && e[0].Epoch > 0 {
		_, end := e.end(e[0].Epoch, current, next)
		return 0, end
	}
	i := sort.Search(len(e), func(i int) bool { return e[i].Epoch > epoch })
	if i == len(e) {
		return epoch, next
	}
	if i == 0 {
		return epoch, e[0].Start
	}
	return e[i-1].Epoch, e[i].Start
}

// at returns the epoch of an offset, or -1.
func (e epochs) at(offset int64) int32 {
	i := sort.Search(len(e), func(i int) bool { return e[i].Start > offset })
	if i == 0 {
		return -1
	}
	return e[i-1].Epoch
}

// trim drops the epochs that lie wholly below the log start.
func (e epochs) trim(start int64) epochs {
	for len(e) > 1 && e[1].Start <= start {
		e = e[1:]
	}
	return e
}
