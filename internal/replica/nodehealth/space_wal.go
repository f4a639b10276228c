package nodehealth

// checkWALSpace measures the file system of a separate write-ahead log.
func (m *Monitor) checkWALSpace() {
	free, err := m.FS.Free(m.WALDir)
	switch {
	case err != nil:
		m.Logger.Debug("free space can't be seen", "dir", m.WALDir, "err", err)
	case !m.walSpace.check(free, m.MinFreeWAL):
	case m.walSpace.full.Load():
		m.Logger.Error("the disk of the write-ahead log is nearly full; refusing records", "do", "free some space there, or lower --wal-size-limit",
			"dir", m.WALDir, "free_bytes", free, "needed_bytes", m.MinFreeWAL)
	default:
		m.Logger.Info("the disk of the write-ahead log has space again", "dir", m.WALDir, "free_bytes", free)
	}
}

func (m *Monitor) walFreeBytes() int64 {
	if m.WALDir == "" {
		return m.FreeBytes()
	}
	return m.walSpace.free.Load()
}
