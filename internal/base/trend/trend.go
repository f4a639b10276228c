// Package trend keeps the last hour of a few numbers in bounded memory, for charts.
package trend

import (
	"math"
	"slices"
	"time"
)

// Span is how far a Series goes back.
const Span = time.Hour

const (
	// recent samples are never thinned out, so that rates of the last half minute are exact.
	recent = 8
	// fine is the age up to which a chart has a point every fineStep.
	fine, fineStep, coarseStep = 5 * time.Minute, 5 * time.Second, 30 * time.Second
)

// Values are what is measured together.
type Values [3]float64

// Sample is a measurement.
type Sample struct {
	Age    time.Duration `json:"age"` // how much older it is than the newest
	Values Values        `json:"values"`
}

// Series collects samples. The zero value is empty.
type Series struct {
	last    time.Time
	samples History
}

// Limit returns the number of samples that each of some series may keep: about 3 MiB for all together, or
// 768 bytes each.
func Limit(series int) int { return min(max(100_000/max(series, 1), 24), 120) }

// Add appends a sample. Beyond the limit it drops those that are closest to their neighbours for their age.
// Values that do not change take two samples.
func (s *Series) Add(now time.Time, v Values, limit int) {
	h := s.samples
	for i, passed := 0, now.Sub(s.last); i < len(h); i++ {
		h[i].Age += passed
	}
	if n := len(h); n >= 2 && h[n-1].Values == v && h[n-2].Values == v {
		h = h[:n-1]
	}
	h = append(h, Sample{Values: v})
	for len(h) > 2 && h[1].Age >= Span {
		h = slices.Delete(h, 0, 1)
	}
	for len(h) > max(limit, recent+2) {
		drop, least := 0, math.Inf(1)
		for i := 1; i < len(h)-recent; i++ {
			if gap := float64(h[i-1].Age-h[i+1].Age) / float64(h[i].Age+fine); gap < least {
				drop, least = i, gap
			}
		}
		h = slices.Delete(h, drop, drop+1)
	}
	if cap(h) > 2*len(h)+2 {
		h = slices.Clone(h)
	}
	s.last, s.samples = now, h
}

// History returns the samples, which the next Add overwrites.
func (s *Series) History() History { return s.samples }

// History is a series' samples, the oldest first. Ages let histories of several nodes be added up, whatever
// their clocks say.
type History []Sample

// At interpolates the values at an age. Before the oldest sample it returns that one's, and false.
func (h History) At(age time.Duration) (v Values, known bool) {
	for i := len(h) - 1; i >= 0; i-- {
		if v = h[i].Values; h[i].Age < age {
			continue
		}
		if i+1 < len(h) {
			part := float64(h[i].Age-age) / float64(h[i].Age-h[i+1].Age)
			for j := range v {
				v[j] += part * (h[i+1].Values[j] - v[j])
			}
		}
		return v, true
	}
	return v, false
}

// Rate returns how much counters have grown in each second of the step before an age.
func (h History) Rate(age, step time.Duration) (rate Values) {
	after, _ := h.At(age)
	before, _ := h.At(age + step)
	for j := range rate {
		rate[j] = (after[j] - before[j]) / step.Seconds()
	}
	return rate
}

// Points yields the ages at which a chart has points, the oldest first, each with its distance from the one before.
func Points(yield func(age, step time.Duration) bool) {
	for age, step := Span-coarseStep, coarseStep; age >= 0 && yield(age, step); age -= step {
		if age <= fine {
			step = fineStep
		}
	}
}
