package servecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestClusterSecretIsTheSameInEveryForm(t *testing.T) {
	f := func(content, want string) {
		t.Helper()
		flags := joinFlags{secretFile: filepath.Join(t.TempDir(), "secret")}
		expect.NoError(t, os.WriteFile(flags.secretFile, []byte(content), 0o600))
		expect.That(flags.secret()).Is(t, []byte(want), nil)
	}
	const secret = "the first line of a secret\nand its second"
	f(secret+"\n", secret)
	f("\ufeff"+strings.ReplaceAll(secret, "\n", "\r\n"), secret)
	f("\xff\xfe"+strings.Join(strings.Split(secret, ""), "\x00")+"\x00", secret)
	f("\x80\r"+secret, "\x80\r"+secret) // random bytes
}
