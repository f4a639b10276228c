package clientutil

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// DeleteCredential deletes a credential that the caller has just seen. That it is gone is no error, because
// the client repeats a request whose response is late or lost.
func DeleteCredential(ctx context.Context, adm *kadm.Client, user string, mechanism kadm.ScramMechanism) error {
	altered, err := adm.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: user, Mechanism: mechanism}}, nil)
	if err != nil || errors.Is(altered[user].Err, kerr.ResourceNotFound) {
		return err
	}
	return Explain(altered[user].Err, altered[user].ErrMessage)
}
