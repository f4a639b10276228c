package partition

import (
	"errors"
	"fmt"
)

// SettleSolo makes all that a closed replica's log holds, committed or not, the
// state of a partition whose only replica is into (replication.Host.Settle). It
// may be repeated. The replica's directory then holds all of the partition.
func SettleSolo(cfg Config, into uint64) error {
	s := newSolo(cfg)
	if err := cfg.Segments.FS.MkdirAll(cfg.Dir); err != nil {
		return fmt.Errorf("settle partition: %w", err)
	}
	err := cfg.Host.Settle(cfg.Replica, into, s)
	if s.p.log != nil {
		err = errors.Join(err, s.p.log.Close())
	}
	return err
}
