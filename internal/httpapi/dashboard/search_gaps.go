package dashboard

import "fmt"

// gap is a reason why a search may have missed a match.
type gap int

const (
	noGap gap = iota
	gapUndecoded
	gapNotJSON
	gapUncompared
	gapDeleted
	gapUnstable
	gapKinds
)

var gapTexts = [gapKinds]string{
	gapUndecoded:  "%d of the records could not be decoded, so only their bytes were used",
	gapNotJSON:    "%d of the values are not valid JSON, so their fields were not searched.",
	gapUncompared: "In %d of the records a field could not be compared by value, because its type differs from the condition's.",
	gapDeleted:    "Up to %d of the records were deleted before they could be read.",
	gapUnstable:   "Up to %d of the records were not searched, because a transaction before them is still open.",
}

// gaps counts what a search could not check.
type gaps struct {
	records   [gapKinds]int64
	undecoded int64 // with the records that matched anyway
	decodeErr error // of the last of them
}

func (g *gaps) add(r *decodedRecord) {
	if r.gap != noGap {
		g.records[r.gap]++
	}
	if err := r.failure(); err != nil {
		g.undecoded, g.decodeErr = g.undecoded+1, err
	}
}

func (g *gaps) partial() bool { return g.records != [gapKinds]int64{} }

func (g *gaps) warnings() (all []string) {
	if g.undecoded > 0 {
		all = append(all, fmt.Sprintf(gapTexts[gapUndecoded]+": %.500s", g.undecoded, g.decodeErr))
	}
	for kind := gapUndecoded + 1; kind < gapKinds; kind++ {
		if n := g.records[kind]; n > 0 {
			all = append(all, fmt.Sprintf(gapTexts[kind], n))
		}
	}
	return all
}
