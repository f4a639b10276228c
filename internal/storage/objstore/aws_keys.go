package objstore

import (
	"errors"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// AWSKeys sign requests to AWS. Only temporary ones have a SessionToken.
type AWSKeys struct{ ID, Secret, SessionToken string }

// AWSCredentials reads the AWS configuration, and returns a function for the keys that an S3 store would use.
// That searches at its first call, renews keys that expire, and may be called concurrently.
func AWSCredentials(processTimeout time.Duration) (func() (AWSKeys, error), error) {
	profile, err := loadProfile()
	if err != nil {
		return nil, err
	}
	profile.processTimeout = processTimeout
	transport, err := profile.transport(true)
	if err != nil {
		return nil, err
	}
	transport.DisableKeepAlives = true // renewals are rare, and nothing closes it
	chain := new(credentialChain)
	if chain.sources, err = profile.sources(transport); err != nil {
		return nil, err
	}
	cache := credentials.New(chain)
	return func() (AWSKeys, error) {
		v, err := cache.GetWithContext(nil)
		if err == nil && v.AccessKeyID == "" {
			err = errors.New(chain.refused())
		}
		return AWSKeys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken}, err
	}, nil
}
