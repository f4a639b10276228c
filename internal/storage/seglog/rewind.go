package seglog

// Each Rewind begins another life of a log, in which offsets are used again. A life has its own range of
// generations, so no file, pin or staged segment of one life can be taken for one of another.
const generationsPerLife = 10_000_000_000

// LifeOf returns the life that a generation belongs to. The first is 0.
func LifeOf(generation int64) int64 { return generation / generationsPerLife }

// Life returns how often the log had been rewound.
func (st State) Life() int64 { return LifeOf(st.Compacted.Generation) }

// Life returns how often the log was rewound. A reader has read one life if this is the same before and after.
func (l *Log) Life() int64 { return l.life.Load() }

// Rewritten reports whether compaction or a repair has made the segment.
func (s SegmentInfo) Rewritten() bool { return s.Generation%generationsPerLife > 0 }

// keyAt names an appended segment, or a start marker, of the present life.
func (l *Log) keyAt(offset int64) segmentKey {
	return segmentKey{offset, l.Life() * generationsPerLife}
}

// Rewind empties the log, and makes 0 its next offset. Compactions up to seq count as finished, and a
// running one has no further effect. It changes no file: the old segments stay until RemoveObsolete of a later
// State, so the log can still be opened at an earlier one.
func (l *Log) Rewind(seq int64) {
	l.appendMu.Lock()
	defer l.appendMu.Unlock()
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segs {
		l.sealLocked(s)
		s.obsolete = true
	}
	l.stale, l.segs = append(l.stale, l.segs...), nil
	l.start, l.next, l.durableSealed, l.removed = 0, 0, 0, SegmentInfo{}
	l.compacted = Compacted{Seq: seq, Generation: l.life.Add(1) * generationsPerLife}
}

// rewound reports whether the compaction's segments belong to an earlier life.
func (c *compaction) rewound() bool { return c.pin.st.Life() != c.log.Life() }

// advanceLocked records a compaction's progress.
func (c *compaction) advanceLocked(st Compacted) {
	if c.st = st; !c.rewound() {
		c.log.compacted = st
	}
}
