package objstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// AWSCredentials reads the AWS configuration, and returns a function for the keys that an S3 store would use.
// That fetches them at its first call, renews those that expire, and may be called concurrently.
// After a refusal, call AWSCredentials again for the keys that the files have then.
func AWSCredentials(processTimeout time.Duration) (func() (aws.Credentials, error), error) {
	c, err := loadAWS("", processTimeout)
	if err != nil {
		return nil, err
	}
	return newAWSCredentials(c).get, nil
}

const (
	// searchPause is the least time between two requests for credentials.
	searchPause = 5 * time.Second
	// reloadBefore is how long before their expiry credentials are sought with a new provider. The old one may be
	// pausing after a failure, which it hides by returning its last keys, even expired ones.
	reloadBefore = time.Minute
)

// awsCredentials spares the issuer, and hands its credentials to the S3 client.
type awsCredentials struct {
	reload func() (aws.CredentialsProvider, error)
	// optional is set if nothing is configured and the machine may have no role. After a failure,
	// requests are then anonymous until the store refuses one.
	optional bool

	mu         sync.Mutex
	provider   aws.CredentialsProvider
	value      aws.Credentials // the last that were issued
	err        error           // stands until retryAt
	retryAt    time.Time
	wasRefused bool // since the last request for credentials
	anonymous  bool
}

func newAWSCredentials(c awsConfig) *awsCredentials {
	return &awsCredentials{reload: c.reload, provider: c.Credentials}
}

func newS3Credentials(c awsConfig) *awsCredentials {
	s3 := newAWSCredentials(c)
	s3.optional = aws.IsCredentialsProvider(c.Credentials, (*ec2rolecreds.Provider)(nil))
	return s3
}

func (c *awsCredentials) get() (aws.Credentials, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.anonymous || time.Now().Before(c.retryAt) {
		return c.value, c.err
	}
	hadExpired := c.value.Expired()
	err := c.renewLocked()
	c.wasRefused = false
	c.err = nil
	if err != nil && (!c.value.HasKeys() || c.value.Expired()) { // valid keys outlast a failure
		c.err = fmt.Errorf("no credentials were found: %w", withoutOutput(err))
		c.anonymous = c.optional && !c.value.HasKeys()
	}
	c.retryAt = time.Now().Add(searchPause)
	if c.value.CanExpire && !hadExpired && c.value.Expires.Before(c.retryAt) { // their expiry ends one pause early
		c.retryAt = c.value.Expires
	}
	return c.value, c.err
}

// renewLocked changes nothing if it fails. Keys that look expired when they are issued are left to the store to judge.
func (c *awsCredentials) renewLocked() (err error) {
	provider := c.provider
	expiring := c.value.CanExpire && time.Until(c.value.Expires) < reloadBefore
	if expiring || c.wasRefused || c.err != nil {
		provider, err = c.reload()
		if err != nil {
			return err
		}
	}
	value, err := provider.Retrieve(context.Background())
	if err != nil {
		return err
	}
	if !value.HasKeys() {
		return errors.New("the issuer has sent no keys")
	}
	c.provider = provider
	c.value = value
	return nil
}

// withoutOutput replaces the error that quotes what a credential_process has printed, secrets included.
func withoutOutput(err error) error {
	if strings.Contains(err.Error(), "parse failed of process output") {
		return errors.New("the output of credential_process is not the JSON that AWS specifies")
	}
	return err
}

// Retrieve implements credentials.Provider.
func (c *awsCredentials) Retrieve() (credentials.Value, error) {
	v, err := c.get()
	if err != nil && c.optional && !v.HasKeys() {
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	return credentials.Value{AccessKeyID: v.AccessKeyID, SecretAccessKey: v.SecretAccessKey, SessionToken: v.SessionToken, SignerType: credentials.SignatureV4}, err
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *awsCredentials) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return c.Retrieve()
}

// IsExpired implements credentials.Provider. It turns the S3 client's cache off, since get has one.
func (c *awsCredentials) IsExpired() bool { return true }

// current returns the last credentials without renewing them.
func (c *awsCredentials) current() aws.Credentials {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

// refused notes that the store has refused a request, and says where the credentials came from.
func (c *awsCredentials) refused() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wasRefused = true
	c.anonymous = false
	switch {
	case c.err != nil:
		return fmt.Sprintf("%v; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE", c.err)
	case c.value.Source == config.CredentialsSourceName:
		return "the credentials are those of AWS_ACCESS_KEY_ID"
	}
	return "the credentials are those of " + c.value.Source
}

// redact removes the credentials from a response's error: a proxy's error page may quote the request.
func (c *awsCredentials) redact(err error) error {
	const minLength = 8 // a shorter one would match parts of words
	v := c.current()
	for _, secret := range []string{v.SessionToken, v.SecretAccessKey, v.AccessKeyID} {
		if len(secret) >= minLength && strings.Contains(err.Error(), secret) {
			err = errors.New(strings.ReplaceAll(err.Error(), secret, "[redacted]"))
		}
	}
	return err
}
