package source

import (
	"context"
	"fmt"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/raftsman/raftsman/internal/client/profile"
)

// processTimeout ends an AWS credential_process, which a login waits for.
const processTimeout = 8 * time.Second

// mskLogin is Amazon MSK's IAM mechanism. It gets the current keys for each login.
type mskLogin func() (awssdk.Credentials, error)

// Name implements sasl.Mechanism.
func (mskLogin) Name() string { return profile.MSKIAM }

// Authenticate implements sasl.Mechanism. The region is the one in the broker's name, or else AWS_REGION.
func (current mskLogin) Authenticate(ctx context.Context, addr string) (sasl.Session, []byte, error) {
	keys, err := current()
	if err != nil { // not wrapped, or the client would take a failed request for keys for a failure of the broker
		return nil, nil, fmt.Errorf("%s: %v; give every node a role or AWS keys", profile.MSKIAM, err)
	}
	login := aws.Auth{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken, UserAgent: ClientID}
	session, message, err := login.AsManagedStreamingIAMMechanism().Authenticate(ctx, addr)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w: set AWS_REGION on every node", profile.MSKIAM, err)
	}
	return session, message, nil
}
