package objstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// identity returns the source of the profile's credentials, or nil if the profile names none. A
// profile that cannot be followed is an error, since any other source may be another identity.
func (p awsProfile) identity() (*credentialSource, error) {
	path := awsFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	var shared map[string]string
	unreadable := p.unreadable
	switch file, err := ini.LoadSources(awsSyntax, path); {
	case errors.Is(err, fs.ErrNotExist):
	case errors.Is(err, fs.ErrPermission):
		if p.explicit || os.Getenv("AWS_SHARED_CREDENTIALS_FILE") != "" {
			unreadable = err
		}
	case err != nil: // its text may quote a secret
		return nil, fmt.Errorf("%s is not a readable AWS credentials file: correct or remove it", path)
	case file.HasSection(p.name):
		shared = awsSettings(file.Section(p.name))
	}
	setting := func(key string) string { return cmp.Or(shared[key], p.values[key]) }
	if key := unsupportedSetting(setting); key != "" {
		return nil, fmt.Errorf("AWS profile %s has %s, which raftsman does not support: use another profile with "+
			"\"credential_process = aws configure export-credentials --profile %s\", or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", p.name, key, p.name)
	}
	hasKeys := func(values map[string]string) bool {
		return values["aws_access_key_id"]+values["aws_secret_access_key"] != ""
	}
	name := "profile " + p.name
	switch command := setting("credential_process"); {
	case hasKeys(shared):
		return &credentialSource{name + " of the credentials file", &credentials.FileAWSCredentials{Filename: path, Profile: p.name}, true}, nil
	case command != "":
		return &credentialSource{"credential_process of " + name, &credentialProcess{command: command, timeout: p.processTimeout}, true}, nil
	case hasKeys(p.values):
		return &credentialSource{name + " of " + p.file, staticKeys(p.values), true}, nil
	case unreadable != nil:
		return nil, fmt.Errorf("read AWS %s: %w", name, unreadable)
	case p.explicit && shared == nil && p.values == nil:
		return nil, fmt.Errorf("AWS %s is in neither %s nor %s: add it, or correct AWS_PROFILE", name, p.file, path)
	}
	return nil, nil
}

func staticKeys(values map[string]string) credentials.Provider {
	return &credentials.Static{Value: credentials.Value{
		AccessKeyID: values["aws_access_key_id"], SecretAccessKey: values["aws_secret_access_key"], SessionToken: values["aws_session_token"],
		SignerType: credentials.SignatureV4,
	}}
}

// unsupportedSetting returns the key by which a profile asks for an identity that cannot be obtained.
func unsupportedSetting(setting func(key string) string) string {
	if role := setting("role_arn"); role != "" {
		fromPlatform := role == os.Getenv("AWS_ROLE_ARN") && os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != ""
		if fromPlatform && setting("aws_access_key_id")+setting("credential_process") == "" {
			return ""
		}
		return "role_arn"
	}
	if setting("credential_process")+setting("aws_session_token") != "" { // how login tools pass a session on
		return ""
	}
	for _, key := range []string{"sso_session", "sso_start_url", "sso_account_id", "sso_role_name", "login_session"} {
		if setting(key) != "" {
			return key
		}
	}
	if file := setting("web_identity_token_file"); file != "" && file != os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") {
		return "web_identity_token_file"
	}
	return ""
}

// credentialProcess gets credentials from a command. Unlike the S3 library's provider, it accepts
// quoted words and a command without arguments.
type credentialProcess struct {
	command string
	timeout time.Duration // zero: none
	expires time.Time     // zero: never
}

var (
	commandWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	quotedText  = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
)

// Retrieve implements credentials.Provider.
func (p *credentialProcess) Retrieve() (v credentials.Value, err error) {
	words := commandWord.FindAllString(p.command, -1)
	if len(words) == 0 {
		return v, errors.New("the command is empty")
	}
	for i, word := range words {
		words[i] = quotedText.ReplaceAllString(word, "$1$2")
	}
	out, err := p.run(words)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		return v, fmt.Errorf("%w: %.300s", err, strings.TrimSpace(string(exit.Stderr)))
	} else if err != nil {
		return v, err
	}
	if err := json.Unmarshal(out, &v); err != nil {
		return v, fmt.Errorf("read the command's output: %w", err)
	}
	p.expires, v.SignerType = v.Expiration, credentials.SignatureV4
	return v, nil
}

func (p *credentialProcess) run(words []string) ([]byte, error) {
	if p.timeout == 0 {
		return exec.Command(words[0], words[1:]...).Output()
	}
	ctx, cancel := context.WithTimeout(context.Background(), p.timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.WaitDelay = time.Second // its children may keep the output open
	out, err := cmd.Output()
	switch {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return out, nil
	case ctx.Err() != nil:
		return nil, fmt.Errorf("the command did not end within %v: it must not wait for a login", p.timeout)
	}
	return nil, err
}

// RetrieveWithCredContext implements credentials.Provider.
func (p *credentialProcess) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return p.Retrieve()
}

// IsExpired implements credentials.Provider.
func (p *credentialProcess) IsExpired() bool {
	return !p.expires.IsZero() && time.Until(p.expires) < time.Minute
}
