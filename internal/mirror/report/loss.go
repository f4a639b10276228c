package report

// Loss is what a failover would lose now.
type Loss struct{}

// Lasting describes the part that would remain some seconds after the source's clients have stopped.
func (Loss) Lasting() []string { return nil }
