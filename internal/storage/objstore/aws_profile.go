package objstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/raftsman/raftsman/internal/base/textio"
)

var keyWithoutEquals = regexp.MustCompile(`(?mi)^[ \t]*aws_(access_key_id|secret_access_key)[ \t]+[^=:\s]`)

// awsFiles names the shared files. An empty name is no file.
type awsFiles struct{ config, credentials string }

func awsFilesOf(env config.EnvConfig) awsFiles {
	return awsFiles{
		config:      textio.ExpandHome(cmp.Or(env.SharedConfigFile, config.DefaultSharedConfigFilename())),
		credentials: textio.ExpandHome(cmp.Or(env.SharedCredentialsFile, config.DefaultSharedCredentialsFilename())),
	}
}

// readProfile returns the zero value if the profile is missing or broken, and is not needed.
func (f awsFiles) readProfile(env config.EnvConfig) (config.SharedConfig, error) {
	name := cmp.Or(env.SharedConfigProfile, config.DefaultSharedConfigProfile)
	hasKeys := env.Credentials.HasKeys()
	profile, err := config.LoadSharedConfigProfile(context.Background(), name, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{f.config}
		o.CredentialsFiles = []string{f.credentials}
	})
	err = cmp.Or(checkAWSFile(f.config, env.SharedConfigFile != "" && !hasKeys),
		checkAWSFile(f.credentials, env.SharedCredentialsFile != "" && !hasKeys), err)
	absent, _ := errors.AsType[config.SharedConfigProfileNotExistError](err)
	missing := absent.Profile == name // and not its source_profile
	switch {
	case err == nil:
		return profile, nil
	case missing && (hasKeys || name == config.DefaultSharedConfigProfile):
		return config.SharedConfig{}, nil
	case missing:
		return profile, fmt.Errorf("AWS profile %s is in neither %s nor %s: add it, or correct AWS_PROFILE", name, f.config, f.credentials)
	case hasKeys && !f.namesEndpointOrCA(): // without them, requests would go to Amazon, or fail without a cause
		return config.SharedConfig{}, nil
	}
	return profile, fmt.Errorf("read the AWS configuration: %w", err)
}

func (f awsFiles) namesEndpointOrCA() bool {
	data, _ := os.ReadFile(f.config)              // the config package takes an unreadable file for empty too
	data = bytes.ReplaceAll(data, []byte{0}, nil) // it may be UTF-16
	return bytes.Contains(data, []byte("endpoint_url")) || bytes.Contains(data, []byte("ca_bundle"))
}

// checkAWSFile refuses what the config package would skip in silence, to go on with another identity.
func checkAWSFile(name string, mustBeReadable bool) error {
	data, err := os.ReadFile(name)
	switch {
	case mustBeReadable && errors.Is(err, fs.ErrPermission):
		return err
	case bytes.HasPrefix(data, []byte("\ufeff")) || bytes.IndexByte(data, 0) >= 0:
		return fmt.Errorf("%s is UTF-16 or has a byte order mark, which AWS's tools do not read: save it as plain UTF-8", name)
	case keyWithoutEquals.Match(data):
		return fmt.Errorf("%s has a key without an equals sign: write NAME = VALUE", name)
	}
	return nil
}

// emptyProfile returns a pipe that holds a credentials file with only that heading. The config package
// reads nothing but files, and a container may have no writable directory.
func emptyProfile(name string) (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("read the AWS configuration: %w", err)
	}
	defer w.Close()
	fmt.Fprintf(w, "[%.1000s]\n", name) // fits into the pipe
	return r, nil
}
