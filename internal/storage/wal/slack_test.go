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
