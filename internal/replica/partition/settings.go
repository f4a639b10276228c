package partition

import (
	"math"
	"sync/atomic"
)

// SharedSettings holds the Settings of any number of partitions, so that one Set changes them all.
type SharedSettings struct{ current atomic.Pointer[Settings] }

// NewSharedSettings returns SharedSettings with a first value.
func NewSharedSettings(s Settings) *SharedSettings {
	shared := new(SharedSettings)
	shared.Set(s)
	return shared
}

// Set may be called from any goroutine.
func (s *SharedSettings) Set(next Settings) { s.current.Store(&next) }

// Get returns the last value that was set.
func (s *SharedSettings) Get() Settings { return *s.current.Load() }

// ShareSettings makes the partition follow shared from now on.
func (p *Partition) ShareSettings(shared *SharedSettings) { p.settings.Store(shared) }

// SetSettings gives the partition settings of its own.
func (p *Partition) SetSettings(s Settings) { p.ShareSettings(NewSharedSettings(s)) }

func (p *Partition) currentSettings() Settings { return p.settings.Load().Get() }

// deletionSettings are the current ones, but delete no records just after a pause of the process.
func (p *Partition) deletionSettings() Settings {
	stalled := p.cfg.Stalled != nil && p.cfg.Stalled()
	s := p.currentSettings()
	if stalled {
		s.ProducerExpiry = 0
	}
	if stalled && !s.Internal {
		s.RetentionTime, s.RetentionBytes, s.MinCompactionLag, s.Remote.Discard = -1, -1, math.MaxInt64, false
	}
	s.Remote.Discard = s.Remote.Discard && !p.Mirror().Frozen()
	return s
}
