package objstore

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
)

var (
	commandWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	quotedText  = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
)

// credentialProcess runs a command without the shell that the config package would use: the container image has none.
func credentialProcess(command string, timeout time.Duration) *processcreds.Provider {
	words := commandWord.FindAllString(command, -1)
	for i, word := range words {
		words[i] = quotedText.ReplaceAllString(word, "$1$2")
	}
	build := func(ctx context.Context) (*exec.Cmd, error) {
		if len(words) == 0 {
			return nil, errors.New("credential_process is empty")
		}
		cmd := exec.CommandContext(ctx, words[0], words[1:]...)
		cmd.Stderr = os.Stderr
		cmd.WaitDelay = timeout // its children may keep the output open
		return cmd, nil
	}
	return processcreds.NewProviderCommand(processcreds.NewCommandBuilderFunc(build), func(o *processcreds.Options) { o.Timeout = cmp.Or(timeout, -1) })
}
