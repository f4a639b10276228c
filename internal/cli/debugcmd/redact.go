package debugcmd

import (
	"regexp"
)

const secretWord = `(?:password|passwd|passphrase|secret|token|credential|api[-_]?key|(?:access|secret)[-_]?key(?:[-_]?id)?)s?`

// What is a secret in configurations, logs and command lines.
var (
	// A name that says so, and its value, which may be quoted: password: x,
	// "token":"x", --etcd-user root:x. A file's name is no secret.
	secretNames = regexp.MustCompile(`(?i)(` + secretWord + `(-file|_file)?["']?\s*[:=]\s*)("(?:[^"\\\n]|\\.)*"|'(?:[^'\n]|'')*'|(?:\\.|[^\s"])+)`)
	// A line of a configuration file, where a value without quotes takes the rest of the line, or the
	// indented lines after | or >.
	secretLines = regexp.MustCompile(`(?im)^([ \t#]*(?:export )?[\w.-]*` + secretWord + `[ \t]*[:=][ \t]*)(?:[|>].*(?:\n+[ \t].*)*|[^\s"'].*)`)
	// NAME:PASSWORD of etcd's user, as such a line.
	secretUserLines = regexp.MustCompile(`(?im)^([ \t#]*(?:export )?\w*(?:etcd(?:ctl)?|schema[-_]registry)[-_]user[ \t]*[:=][ \t]*(["']?)[^\s:]+:).*`)
	// A whole environment variable.
	secretVariable = regexp.MustCompile(`(?is)^(\w*` + secretWord + `=|\w*_USER=[^:]*:).+`)
	// NAME:PASSWORD of etcd's user.
	secretUsers = regexp.MustCompile(`(?i)((?:etcd|etcdctl|registry)[-_]user["']?\s*[:= ]\s*["']?[^\s:"']+:)[^\s"']+`)
	// A URL's password.
	secretURLs = regexp.MustCompile(`([A-Za-z][A-Za-z0-9+.-]*://[^\s/:@"']*:)[^\s/"]+@`)
	// The login in a schema registry's or an object store's URL, even if the URL is malformed.
	secretRegistry = regexp.MustCompile(`(?i)((?:schema[-_]registry|tiered[-_]storage|s3[-_]endpoint)["']?[:= ][ \t]*["']?(?:https?://|s3://)?)\S+@`)
	// A header.
	secretHeaders = regexp.MustCompile(`(?i)(authorization["']?\s*[:=]\s*["']?(?:basic|bearer)\s+)[^\s"']+`)
	// A join token, and the keys of a SCRAM verifier or the CA, also in JSON that a log has quoted.
	secretKeys = regexp.MustCompile(`(rmjoin1\.|"(?:salt|stored_key|server_key|decoy_key|token_key)\\*":\s*\\*")[A-Za-z0-9+/=_-]+`)
	// A private key in PEM.
	secretPEM = regexp.MustCompile(`(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(-----END [A-Z ]*PRIVATE KEY-----|$)`)
)

// redact replaces secrets by ***.
func redact(text []byte) []byte {
	text = secretLines.ReplaceAll(text, []byte("${1}***"))
	text = secretUserLines.ReplaceAll(text, []byte("${1}***${2}"))
	text = secretNames.ReplaceAllFunc(text, func(m []byte) []byte {
		parts := secretNames.FindSubmatch(m)
		if len(parts[2]) > 0 {
			return m
		}
		quote := ""
		if v := parts[3]; v[0] == '"' || v[0] == '\'' {
			quote = string(v[:1])
		}
		return append(append([]byte{}, parts[1]...), quote+"***"+quote...)
	})
	text = secretKeys.ReplaceAll(text, []byte("${1}***"))
	text = secretUsers.ReplaceAll(text, []byte("${1}***"))
	text = secretURLs.ReplaceAll(text, []byte("${1}***@"))
	text = secretRegistry.ReplaceAll(text, []byte("${1}***@"))
	text = secretHeaders.ReplaceAll(text, []byte("${1}***"))
	return secretPEM.ReplaceAll(text, []byte("${1}\n***\n${2}"))
}

// redactVariable hides the secret in NAME=VALUE, whatever characters it has.
func redactVariable(v string) string { return secretVariable.ReplaceAllString(v, "${1}***") }
