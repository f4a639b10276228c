package wal

import "testing"

func TestSlackEndsOneFileBeforeAppendsWait(t *testing.T) {
	const file = 64 << 20
	l := &Log{opts: Options{FileSize: file, SizeLimit: 1 << 30}, next: &logFile{size: file}, reserve: &spare{}}
	var slacks []int64
	for l.usedLocked() <= l.opts.slowAbove() {
		l.files = append(l.files, &logFile{size: file, end: 4 << 20})
		slacks = append(slacks, l.Slack()>>20)
	}
	equal(t, slacks[len(slacks)-4:], []int64{124, 60, 0, 0})
}

func TestUnwrittenEntriesAreNotBehind(t *testing.T) {
	l := &Log{opts: Options{FileSize: 10}, files: []*logFile{{life: life{seq: 9}}}}
	g := &Group{log: l, first: 1, slots: []slot{{seq: 6}, {seq: 7}, {seq: 9}, {seq: aheadSeq}}}
	equal(t, []uint64{g.LastBehind(10), g.LastBehind(20), g.LastBehind(30)}, []uint64{2, 1, 0})
}
