package cluster

// Round keeps two digits of a size or rate, so that it changes seldom.
func Round(n int64) int64 {
	scale := int64(1)
	for n/scale >= 100 {
		scale *= 10
	}
	return (n + scale/2) / scale * scale
}
