package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/go-ini/ini"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// This file finds the endpoint, the region and the credentials where the AWS CLI does.

// awsProfile is the selected profile of the shared configuration files.
type awsProfile struct {
	name     string
	explicit bool // named by AWS_PROFILE
	file     string
	section  string
	values   map[string]string
}

func loadProfile() (p awsProfile, err error) {
	p.name = cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	p.explicit, p.section = p.name != "default", p.name
	if p.explicit {
		p.section = "profile " + p.name
	}
	if p.file = os.Getenv("AWS_CONFIG_FILE"); p.file == "" {
		home, _ := os.UserHomeDir() // without one there is no such file
		p.file = filepath.Join(home, ".aws", "config")
	}
	file, err := ini.LoadSources(ini.LoadOptions{AllowNestedValues: true}, p.file)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return p, nil
	}
	if err != nil {
		return p, fmt.Errorf("read %s: %w", p.file, err)
	}
	p.values = file.Section(p.section).KeysHash()
	for _, nested := range file.Section("services " + p.values["services"]).Key("s3").NestedValues() {
		if key, value, _ := strings.Cut(nested, "="); strings.TrimSpace(key) == "endpoint_url" {
			p.values["endpoint_url"] = strings.TrimSpace(value)
		}
	}
	return p, nil
}

func envTrue(name string) bool { return strings.EqualFold(os.Getenv(name), "true") }

func (p awsProfile) endpoint() string {
	if envTrue("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS") {
		return ""
	}
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), p.values["endpoint_url"])
}

func (p awsProfile) region() string {
	return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), p.values["region"])
}

// credentialSource is one place that may have credentials.
type credentialSource struct {
	name string
	credentials.Provider
}

const roleTimeout = 5 * time.Second

// sources lists the places in the order in which they count.
func (p awsProfile) sources() ([]credentialSource, error) {
	id, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	if id+secret != "" && (id+os.Getenv("AWS_ACCESS_KEY") == "" || secret+os.Getenv("AWS_SECRET_KEY") == "") { // the older names
		return nil, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: set both, or neither")
	}
	all := []credentialSource{
		{"AWS_ACCESS_KEY_ID", &credentials.EnvAWS{}},
		{"MINIO_ACCESS_KEY", &credentials.EnvMinio{}},
		{"profile " + p.name + " of the credentials file", &credentials.FileAWSCredentials{Profile: p.name}},
		{"profile " + p.name + " of " + p.file, &credentials.FileAWSCredentials{Filename: p.file, Profile: p.section}},
	}
	platform := cmp.Or(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"))
	if platform != "" || !p.explicit && !envTrue("AWS_EC2_METADATA_DISABLED") {
		all = append(all, credentialSource{"the machine's role", &credentials.IAM{Client: &http.Client{Timeout: roleTimeout}}})
	}
	return all, nil
}

// credentialChain takes the first source that has credentials, and stays with it. Without
// one requests are anonymous, and origin says why.
type credentialChain struct {
	sources []credentialSource

	mu       sync.Mutex
	searched bool
	chosen   *credentialSource
	failures []string
}

var anonymous = credentials.Value{SignerType: credentials.SignatureAnonymous}

// RetrieveWithCredContext implements credentials.Provider.
func (c *credentialChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.chosen != nil {
		v, err := c.chosen.RetrieveWithCredContext(cc)
		if err != nil {
			err = fmt.Errorf("renew the credentials from %s: %w", c.chosen.name, err)
		}
		return v, err
	}
	if c.searched {
		return anonymous, nil
	}
	c.searched = true
	for i, s := range c.sources {
		v, err := s.RetrieveWithCredContext(cc)
		if err == nil && v.AccessKeyID != "" && v.SecretAccessKey != "" {
			c.chosen = &c.sources[i]
			return v, nil
		}
		c.failures = append(c.failures, fmt.Sprintf("%s: %v", s.name, cmp.Or(err, errors.New("not set"))))
	}
	return anonymous, nil
}

// Retrieve implements credentials.Provider.
func (c *credentialChain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(nil)
}

// IsExpired implements credentials.Provider.
func (c *credentialChain) IsExpired() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.searched || c.chosen != nil && c.chosen.IsExpired()
}

// origin says where the credentials came from, for a request that was refused.
func (c *credentialChain) origin() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.chosen != nil {
		return "the credentials are those of " + c.chosen.name
	}
	return "no credentials were found (" + strings.Join(c.failures, "; ") + ")"
}
