package partition

// Restoring reports whether the partition takes no records because it is being filled from a backup.
func (p *Partition) Restoring() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.restoring
}

// TooFewInSync reports whether this leader refuses acks=all because of min.insync.replicas.
func (p *Partition) TooFewInSync() bool {
	copies := p.group.copiesWanted(p.currentSettings().MinInSync)
	return copies > 0 && p.group.checkInSync(copies) != nil
}
