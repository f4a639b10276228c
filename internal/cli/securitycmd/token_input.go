package securitycmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/output"
)

const maxTokenInput = 256 << 10

var errNoToken = errors.New("standard input has no token: pipe one in, or redirect a file with < FILE")

// tokens are those in the input. Only a provider's response has a second, which is its ID token.
type tokens struct{ first, second string }

func readTokens(in io.Reader) (tokens, error) {
	if file, ok := in.(*os.File); ok && output.IsTerminal(file) { // it would cut a long line off
		return tokens{}, errNoToken
	}
	text, err := io.ReadAll(io.LimitReader(in, maxTokenInput+1))
	if err != nil {
		return tokens{}, fmt.Errorf("read the token: %w", err)
	}
	if len(text) > maxTokenInput {
		return tokens{}, fmt.Errorf("standard input has more than %d bytes: give one token", maxTokenInput)
	}
	return tokensIn(string(textio.Lenient(text)))
}

var (
	jsonBody     = regexp.MustCompile(`(?ms)^\s*\{.*`)
	signedToken  = regexp.MustCompile(`eyJ[\w.-]*`)
	continuation = regexp.MustCompile(`^\s*([\w.-]+)["',%\s]*$`)
	nothing      = regexp.MustCompile(`(?i)^(authorization:)?(bearer)?(null|""|)$`)
	lineEnds     = strings.NewReplacer("\r", "", "\n", "")
)

// tokensIn finds tokens as people copy them: in a provider's response, or within any other text. Lines may have been wrapped.
func tokensIn(text string) (tokens, error) {
	if body := jsonBody.FindString(text); body != "" {
		return tokensInResponse(lineEnds.Replace(body))
	}
	if at := signedToken.FindStringIndex(text); at != nil {
		return tokens{first: unwrapped(text[at[0]:at[1]], text[at[1]:])}, nil
	}
	opaque := strings.Join(strings.Fields(text), "")
	if nothing.MatchString(opaque) {
		return tokens{}, errNoToken
	}
	return tokens{first: opaque}, nil
}

// unwrapped adds to the start of a token the lines that continue it.
func unwrapped(start, rest string) string {
	lines := strings.Split(rest, "\n")
	if strings.TrimSpace(lines[0]) != "" {
		return start
	}
	var token strings.Builder
	token.WriteString(start)
	dots := strings.Count(start, ".")
	for _, line := range lines[1:] {
		part := continuation.FindStringSubmatch(line)
		if part == nil {
			break
		}
		beginsAnother := dots >= 2 && strings.HasPrefix(part[1], "eyJ")
		if beginsAnother {
			break
		}
		token.WriteString(part[1])
		dots += strings.Count(part[1], ".")
	}
	return token.String()
}

func tokensInResponse(text string) (tokens, error) {
	var response struct {
		Access      string `json:"access_token"`
		ID          string `json:"id_token"`
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	if err := json.NewDecoder(strings.NewReader(text)).Decode(&response); err != nil {
		return tokens{}, fmt.Errorf("standard input is invalid JSON (%w): give the whole response, or only the token", err)
	}
	switch {
	case response.Access != "":
		return tokens{first: response.Access, second: response.ID}, nil
	case response.ID != "":
		return tokens{first: response.ID}, nil
	case response.Error != "":
		return tokens{}, fmt.Errorf("the provider sent an error instead of a token: %.300q", strings.TrimSpace(response.Error+" "+response.Description))
	}
	return tokens{}, errors.New("standard input is JSON without an access_token or id_token: give the token itself")
}
