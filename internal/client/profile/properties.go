package profile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf16"

	"github.com/magiconair/properties"

	"github.com/raftsman/raftsman/internal/base/textio"
)

var (
	librdkafkaOnly = regexp.MustCompile(`(?m)^\s*(sasl\.(username|password)|ssl\.(ca|key|certificate)\.location)\s*=`)
	javaOnly       = regexp.MustCompile(`(?m)^\s*(sasl\.jaas\.config|ssl\.truststore\.)`)
)

// parseProperties reads the settings of a Kafka client. In librdkafka's files a backslash is no escape.
// Errors never quote the file, which may hold a password.
func parseProperties(data []byte) (map[string]string, error) {
	text, err := textio.Decode(data)
	if err != nil {
		return nil, err
	}
	if librdkafkaOnly.Match(text) && !javaOnly.Match(text) {
		text = []byte(strings.ReplaceAll(string(text), `\`, `\\`))
	}
	parsed, err := (&properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}).LoadBytes(escapes.ReplaceAllFunc(text, joinSurrogates))
	if err != nil {
		return nil, fmt.Errorf(`%w; write each setting as NAME=VALUE, and a backslash as \\`, err)
	}
	values := parsed.Map()
	for name, value := range values {
		values[name] = strings.TrimSpace(value)
	}
	return values, nil
}

var escapes = regexp.MustCompile(`\\\\|(?:\\u[dD][89a-fA-F][[:xdigit:]]{2}){2}`)

// joinSurrogates decodes a character that Java escapes as two halves, which the library would replace.
func joinSurrogates(escape []byte) []byte {
	var high, low rune
	if _, err := fmt.Sscanf(string(escape), `\u%x\u%x`, &high, &low); err != nil {
		return escape
	}
	return []byte(string(utf16.DecodeRune(high, low)))
}

const jaasOptionPattern = `\s+([\w.]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([\w.$-]+))`

var (
	jaasEntry  = regexp.MustCompile(`^[\w.]+\s+\w+(?:` + jaasOptionPattern + `)*\s*;?$`)
	jaasOption = regexp.MustCompile(jaasOptionPattern)
	jaasEscape = regexp.MustCompile(`\\(.)`)
)

// jaasLogin reads the value of sasl.jaas.config.
func jaasLogin(entry string) (user, password string, err error) {
	options := map[string]string{}
	for _, m := range jaasOption.FindAllStringSubmatch(entry, -1) {
		options[m[1]] = jaasEscape.ReplaceAllString(m[2]+m[3]+m[4], "$1")
	}
	if !jaasEntry.MatchString(entry) || options["username"] == "" || options["password"] == "" {
		return "", "", errors.New(`sasl.jaas.config: want MODULE required username="NAME" password="PASSWORD"; with straight quotes and plain spaces, and on one line unless \ is the last character of a line`)
	}
	return options["username"], options["password"], nil
}
