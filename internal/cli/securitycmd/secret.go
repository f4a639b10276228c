package securitycmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
	"github.com/raftsman/raftsman/internal/security/pki"
)

func newCreateSecret() *cobra.Command {
	return &cobra.Command{
		Use: "create-secret FILE...", Short: "Write a random secret to each file that does not exist",
		Long:    "Creates files for serve --join-secret-file and --gateway-secret-file, which only their owner can read.\nA file that exists is checked and kept. The command needs no cluster.",
		Example: "  raftsman security create-secret join-secret gateway-secret",
		RunE: func(cmd *cobra.Command, files []string) error {
			if len(files) == 0 {
				return exitcode.Invalid(errors.New("name the file to create"))
			}
			for _, file := range files {
				result, err := "Kept", seed.Secret(file).Check()
				if _, missing := os.Lstat(file); errors.Is(missing, fs.ErrNotExist) {
					result, err = "Created", pki.WriteFile(file, []byte(rand.Text()+rand.Text()+"\n"))
				}
				if err != nil {
					return err
				}
				fmt.Fprintln(cmd.OutOrStdout(), result, file)
			}
			return nil
		},
	}
}
