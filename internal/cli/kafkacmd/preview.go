package kafkacmd

import (
	"errors"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cli/output"
)

// previewError returns the error of a preview's check, unless it is only a missing permission, of which it warns.
// Scripts preview as a read-only user, and execute as another.
func previewError(cmd *cobra.Command, err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) {
		output.Warnf(cmd.ErrOrStderr(), "you may not run the command itself, so the preview did not check whether it would succeed: %v", err)
		return nil
	}
	return err
}
