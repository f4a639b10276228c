package tierstore

import (
	"errors"

	"github.com/raftsman/raftsman/internal/base/jobs"
)

var errNoSign = errors.New("the node does not find the cluster's newest sign in the store")

// note records a result that matters only while a topic uses the store.
func (s *Service) note(k *jobs.Kind, err error) {
	k.Report(s.opts.Board, s, jobs.Failure{Err: err, While: func() bool { return s.inUse(s.opts.Metadata.View()) }})
}

// notePurge records the result of the controller's last pass over the deleted topics.
func (s *Service) notePurge(err error) {
	jobs.StorePurge.Report(s.opts.Board, s, jobs.Failure{Err: err, While: s.controls})
}
