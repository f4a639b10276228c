package nodehealth

import "time"

// stallWindow is the time over which the stalls of a node's volumes are averaged.
const stallWindow = 10 * time.Second

// stallHistory has the scheduler's total of stalls at each check, back to one that is stallWindow old.
type stallHistory []stallSample

type stallSample struct {
	at    time.Time
	total time.Duration
}

// percent takes in a total, and returns the share of the window that was spent in stalls.
func (h *stallHistory) percent(now time.Time, total time.Duration) int {
	*h = append(*h, stallSample{now, total})
	for len(*h) > 1 && now.Sub((*h)[1].at) >= stallWindow {
		*h = (*h)[1:]
	}
	oldest := (*h)[0]
	return int(min(100*(total-oldest.total)/max(now.Sub(oldest.at), stallWindow), 100))
}
