package objstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/smithy-go/logging"
	"github.com/minio/minio-go/v7"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/publicca"
)

// issuerTimeout ends a request for credentials, such as one to STS.
const issuerTimeout = 5*time.Second + dial.LookupAllowance

// awsConfig is what AWS's config package has found in the environment and the shared files.
type awsConfig struct {
	aws.Config
	env     config.EnvConfig
	profile config.SharedConfig
	roots   *x509.CertPool

	processTimeout time.Duration
}

// loadAWS reads files, but not the network. region is for STS if the configuration has none.
// A processTimeout of 0 lets a credential_process wait for a person.
func loadAWS(region string, processTimeout time.Duration) (c awsConfig, err error) {
	c.processTimeout = processTimeout
	c.env, err = config.NewEnvConfig()
	if err != nil {
		return c, fmt.Errorf("read the AWS variables: %w", err)
	}
	if !c.env.Credentials.HasKeys() && os.Getenv("AWS_ACCESS_KEY_ID")+os.Getenv("AWS_SECRET_ACCESS_KEY") != "" {
		return c, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: set both, or neither")
	}
	files := awsFilesOf(c.env)
	c.profile, err = files.readProfile(c.env)
	if err != nil {
		return c, err
	}
	if c.profile.Profile == "" {
		files = awsFiles{}
	}
	if c.profile.Profile == "" && os.Getenv("AWS_PROFILE") != "" { // the config package insists on that profile
		empty, err := emptyProfile(c.env.SharedConfigProfile)
		if err != nil {
			return c, err
		}
		defer empty.Close()
		files.credentials = fmt.Sprint("/dev/fd/", empty.Fd())
	}
	c.roots = publicca.System().Clone() // the config package adds the CA bundle
	client := awshttp.NewBuildableClient().WithTimeout(issuerTimeout).WithTransportOptions(func(t *http.Transport) {
		t.DialContext = dial.WithNetwork(dial.TCP(issuerTimeout))
		t.DisableKeepAlives = true // renewals are rare, and nothing closes it
		t.TLSClientConfig.RootCAs = c.roots
	})
	options := []func(*config.LoadOptions) error{
		config.WithHTTPClient(client),
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = client }),
		config.WithDefaultRegion(cmp.Or(region, fallbackRegion)),
		config.WithSharedConfigFiles([]string{files.config}),
		config.WithSharedCredentialsFiles([]string{files.credentials}),
		config.WithLogger(logging.Nop{}),
		config.WithProcessCredentialOptions(func(o *processcreds.Options) { o.Timeout = cmp.Or(processTimeout, -1) }),
	}
	if bundle := cmp.Or(c.env.CustomCABundle, c.profile.CustomCABundle); bundle != "" {
		cas, _, err := pki.ReadFile(textio.ExpandHome(bundle)).CAs()
		if err != nil {
			return c, fmt.Errorf("AWS_CA_BUNDLE, or the AWS profile's ca_bundle: %w", err)
		}
		options = append(options, config.WithCustomCABundle(bytes.NewReader(pki.EncodeCertificates(cas...))))
	}
	if c.usesProfile() { // named, it precedes a web identity, which Kubernetes puts into the environment unasked
		options = append(options, config.WithSharedConfigProfile(c.profile.Profile))
	}
	c.Config, err = config.LoadDefaultConfig(context.Background(), options...)
	if err != nil {
		return c, fmt.Errorf("read the AWS configuration: %w", err)
	}
	if aws.IsCredentialsProvider(c.Credentials, (*processcreds.Provider)(nil)) {
		c.Credentials = aws.NewCredentialsCache(credentialProcess(c.profile.CredentialProcess, processTimeout))
	}
	return c, nil
}

// usesProfile reports whether the credentials are the profile's, and not the environment's or the machine's.
func (c awsConfig) usesProfile() bool {
	p := c.profile
	hasOwn := p.Credentials.HasKeys() || cmp.Or(p.CredentialProcess, p.RoleARN, p.SSOAccountID, p.LoginSession) != ""
	return hasOwn && !c.env.Credentials.HasKeys()
}

// reload returns a provider with an empty cache, from the files as they are now.
func (c awsConfig) reload() (aws.CredentialsProvider, error) {
	next, err := loadAWS(c.Region, c.processTimeout)
	if err == nil && c.usesProfile() && !next.usesProfile() { // a file that is being rewritten must not yield to the machine's role
		return nil, fmt.Errorf("AWS profile %s no longer has credentials", c.profile.Profile)
	}
	return next.Credentials, err
}

// s3Endpoint returns "" for Amazon's.
func (c awsConfig) s3Endpoint() string {
	if aws.ToBool(cmp.Or(c.env.IgnoreConfiguredEndpoints, c.profile.IgnoreConfiguredEndpoints)) {
		return ""
	}
	ofEnv, _, _ := c.env.GetServiceBaseEndpoint(context.Background(), "S3") // neither can fail
	ofProfile, _, _ := c.profile.GetServiceBaseEndpoint(context.Background(), "S3")
	return cmp.Or(ofEnv, c.env.BaseEndpoint, ofProfile, c.profile.BaseEndpoint)
}

// s3Region returns "" if none is configured, so that the store is asked for the bucket's.
func (c awsConfig) s3Region() string { return cmp.Or(c.env.Region, c.profile.Region) }

// s3Transport trusts the configured CA bundle in addition to the system's CAs.
func (c awsConfig) s3Transport(secure bool) (*http.Transport, error) {
	t, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	t.DialContext = dial.WithNetwork(dial.TCP(30 * time.Second))
	t.MaxIdleConnsPerHost = maxCalls
	t.ResponseHeaderTimeout = 0 // stallGuard has one that grows with the object
	if secure {
		t.TLSClientConfig.RootCAs = c.roots
	}
	return t, nil
}
