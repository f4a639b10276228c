package objstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/minio/minio-go/v7"

	"github.com/raftsman/raftsman/internal/dial"
	"github.com/raftsman/raftsman/internal/pki"
	"github.com/raftsman/raftsman/internal/pki/publicca"
	"github.com/raftsman/raftsman/internal/textio"
)

const (
	// issuerTimeout ends a request for credentials, such as one to STS.
	issuerTimeout = 5*time.Second + dial.LookupAllowance
	// renewBefore is how long before their expiry credentials are renewed.
	renewBefore = 5 * time.Minute
)

// awsConfig is what AWS's config package has found in the environment and the shared files.
type awsConfig struct {
	aws.Config
	env     config.EnvConfig
	profile config.SharedConfig
	roots   *x509.CertPool
}

// loadAWS reads files, but not the network. region is for STS if the configuration has none.
// A processTimeout of 0 lets a credential_process wait for a person.
func loadAWS(region string, processTimeout time.Duration) (c awsConfig, err error) {
	c.env, err = config.NewEnvConfig()
	if err != nil {
		return c, fmt.Errorf("read the AWS variables: %w", err)
	}
	if err := checkAWSInputs(c.env); err != nil {
		return c, err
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
		config.WithCredentialsCacheOptions(renewEarly),
		config.WithProcessCredentialOptions(func(o *processcreds.Options) { o.Timeout = cmp.Or(processTimeout, -1) }),
	}
	if c.env.CustomCABundle != "" {
		cas, _, err := pki.ReadFile(textio.ExpandHome(c.env.CustomCABundle)).CAs()
		if err != nil {
			return c, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
		options = append(options, func(o *config.LoadOptions) error { // each load needs its own reader
			o.CustomCABundle = bytes.NewReader(pki.EncodeCertificates(cas...))
			return nil
		})
	}
	err = c.load(options)
	if err == nil && c.profilePrecedesPodRole() {
		err = c.load(append(options, config.WithSharedConfigProfile(c.profile.Profile)))
	}
	if err != nil {
		return c, fmt.Errorf("read the AWS configuration: %w", err)
	}
	if aws.IsCredentialsProvider(c.Credentials, (*processcreds.Provider)(nil)) {
		c.Credentials = aws.NewCredentialsCache(credentialProcess(c.profile.CredentialProcess, processTimeout), renewEarly)
	}
	return c, nil
}

func renewEarly(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewBefore }

func (c *awsConfig) load(options []func(*config.LoadOptions) error) (err error) {
	c.Config, err = config.LoadDefaultConfig(context.Background(), options...)
	for _, source := range c.ConfigSources {
		if profile, ok := source.(config.SharedConfig); ok {
			c.profile = profile
		}
	}
	return err
}

// profilePrecedesPodRole reports whether the config package has passed over the profile's credentials
// for a web identity, which Kubernetes puts into the environment unasked.
func (c awsConfig) profilePrecedesPodRole() bool {
	p := c.profile
	hasOwn := p.Credentials.HasKeys() || cmp.Or(p.CredentialProcess, p.SourceProfileName, p.CredentialSource, p.SSOAccountID) != ""
	return hasOwn && c.env.WebIdentityTokenFilePath != "" && !c.env.Credentials.HasKeys()
}

// checkAWSInputs refuses what the config package would skip in silence, to go on with another identity.
func checkAWSInputs(env config.EnvConfig) error {
	if !env.Credentials.HasKeys() && os.Getenv("AWS_ACCESS_KEY_ID")+os.Getenv("AWS_SECRET_ACCESS_KEY") != "" {
		return errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: set both, or neither")
	}
	for _, file := range []struct{ named, standard string }{
		{env.SharedConfigFile, config.DefaultSharedConfigFilename()},
		{env.SharedCredentialsFile, config.DefaultSharedCredentialsFilename()},
	} {
		name := cmp.Or(file.named, file.standard)
		data, err := os.ReadFile(name)
		if file.named != "" && errors.Is(err, fs.ErrPermission) && !env.Credentials.HasKeys() {
			return fmt.Errorf("read the AWS configuration: %w", err)
		}
		if bytes.HasPrefix(data, []byte("\ufeff")) || bytes.IndexByte(data, 0) >= 0 {
			return fmt.Errorf("%s is UTF-16 or has a byte order mark, which AWS's tools do not read: save it as plain UTF-8", name)
		}
	}
	return nil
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
