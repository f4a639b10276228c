package backupcmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const maxKeyFile = 1 << 20

func newBackupKeygen() *cobra.Command {
	var form output.Format
	cmd := &cobra.Command{
		Use:     "keygen FILE",
		Short:   "Make a key for encrypted backups",
		Long:    "Writes a new age key to FILE, which must not exist. Give it to the other commands, as in backup create --key-file.",
		Example: "  raftsman backup keygen backup.key",
		Args:    cmdutil.ExactArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, public, err := backup.NewKeyFile()
			if err != nil {
				return err
			}
			if err := writeKeyFile(args[0], text); err != nil {
				return err
			}
			return output.Render(cmd, form, map[string]string{"file": args[0], "public_key": public}, func(w io.Writer) {
				fmt.Fprintf(w, "wrote %s; keep a copy away from the cluster, because no backup can be read without it\n", args[0])
			})
		},
	}
	form.Bind(cmd)
	return cmd
}

func writeKeyFile(name, text string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists, and backups may depend on it: name a new file", name)
	} else if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return vfs.OS.SyncDir(filepath.Dir(name))
}

func readKeyFile(name string) ([]*backup.Key, error) {
	if strings.Contains(name, "AGE-SECRET-KEY-") || strings.Contains(name, "age-secret-key-1") || name == "" {
		return nil, errors.New("--key-file takes the name of a file that has the key")
	}
	f, err := os.Open(textio.ExpandHome(name))
	if err != nil {
		return nil, fmt.Errorf("--key-file: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxKeyFile))
	if err != nil {
		return nil, fmt.Errorf("--key-file: %w", err)
	}
	keys, err := backup.ParseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("--key-file %s: %w", name, err)
	}
	return keys, nil
}
