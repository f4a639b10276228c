package vfs

// SetInodes bounds the number of files and directories; creating more fails with ENOSPC. 0 lifts the bound.
func (m *Mem) SetInodes(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inodes = n
}

// Inodes returns what is left of the bound of SetInodes, and that bound.
func (m *Mem) Inodes(string) (free, total uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.inodes == 0 {
		return 0, 0
	}
	return uint64(max(m.inodes-m.root.count(), 0)), uint64(m.inodes)
}

func (m *Mem) outOfInodesLocked() bool { return m.inodes > 0 && m.root.count() >= m.inodes }

// count returns the number of names below d.
func (d *memDir) count() int64 {
	n := int64(len(d.names))
	for _, node := range d.names {
		if sub, ok := node.(*memDir); ok {
			n += sub.count()
		}
	}
	return n
}
