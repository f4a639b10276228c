package clientutil

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// DeleteGroups deletes groups that were just listed, and outlasts an election. It returns the errors by name.
// A group that is gone has none, because an attempt whose response was lost may have deleted it.
func DeleteGroups(ctx context.Context, adm *kadm.Client, names []string) map[string]error {
	failures := make(map[string]error)
	_ = AwaitCoordinator(ctx, func() (retry error) { // failures has its error
		responses, unanswered := adm.DeleteGroups(ctx, names...)
		var again []string
		for _, name := range names {
			r, answered := responses[name]
			err := r.Err
			if !answered {
				err = cmp.Or(FirstShardError(unanswered), error(kerr.CoordinatorNotAvailable))
			}
			if err == nil || errors.Is(err, kerr.GroupIDNotFound) {
				delete(failures, name)
				continue
			}
			failures[name] = Explain(err, r.ErrMessage)
			if Retriable(err) {
				again = append(again, name)
				retry = err
			}
		}
		names = again
		return retry
	})
	return failures
}
