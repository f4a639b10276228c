package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

func NewBackup() *cobra.Command {
	return cmdutil.Group("backup", "Back up and restore topics, configurations and group offsets",
		newBackupCreate(), newBackupList(), newBackupVerify(), newBackupPrune(), newBackupRestore(), newBackupRestoreSecurity(), newBackupKeygen())
}

const placeHelp = `PLACE is a directory, s3://BUCKET/PREFIX or azure://ACCOUNT/CONTAINER/PREFIX. Credentials for S3 come
from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, from the profile AWS_PROFILE in ~/.aws, or from
the machine's role. For Azure, give --azure-auth.`

// placeFlags say how to reach a place.
type placeFlags struct {
	store   backup.PlaceOptions
	keyFile string
}

func (p *placeFlags) bind(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.keyFile, "key-file", "", "file with the age secret key of an encrypted location (raftsman backup keygen)")
	bindStore(cmd.Flags(), &p.store)
}

func (p *placeFlags) open(cmd *cobra.Command, where string) (backup.Place, error) {
	place, err := backup.Open(where, p.store)
	if err != nil {
		return nil, exitcode.Invalid(err)
	}
	if endpoint := backup.Endpoint(place); endpoint != "" {
		announceStore(cmd, place.String(), endpoint)
	}
	if !cmd.Flags().Changed("key-file") { // an empty value must not turn encryption off
		return place, nil
	}
	keys, err := readKeyFile(p.keyFile)
	if err != nil {
		return nil, exitcode.Invalid(err)
	}
	place, err = backup.Encrypted(cmd.Context(), place, keys)
	return place, damaged(err)
}

// workFlags say how much is done at a time, and show how far it is.
type workFlags struct {
	work  backup.Work
	quiet bool
}

func (w *workFlags) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	f.Int64Var(&w.work.Rate, "rate", 0, "maximum bytes per second to read; 0: no limit")
	flagvalue.Sizes(f, "rate")
	f.IntVar(&w.work.Concurrency, "concurrency", 4, "partitions to copy at once; each needs memory for about three objects (backup create --object-bytes)")
	f.BoolVar(&w.quiet, "quiet", false, "show no progress")
}

// begin checks the flags and returns a Work that shows its progress, and what ends that.
func (w *workFlags) begin(cmd *cobra.Command, verb string) (backup.Work, func(), error) {
	switch {
	case w.work.Rate < 0:
		return w.work, nil, exitcode.Invalid(errors.New("--rate is bytes per second, or 0 for no limit"))
	case w.work.Concurrency < 1 || w.work.Concurrency > 256:
		return w.work, nil, exitcode.Invalid(fmt.Errorf("--concurrency is %d: it must be from 1 to 256", w.work.Concurrency))
	}
	var mu sync.Mutex
	bar := output.NewProgress(cmd.ErrOrStderr())
	var last time.Time
	work := w.work
	work.Note = func(text string) {
		mu.Lock()
		defer mu.Unlock()
		bar.End()
		fmt.Fprintln(cmd.ErrOrStderr(), text)
	}
	if w.quiet {
		return work, func() {}, nil
	}
	began := time.Now()
	work.Progress = func(p backup.Progress) {
		mu.Lock()
		defer mu.Unlock()
		finished := p.PartitionsDone == p.Partitions
		if now := time.Now(); now.Sub(last) < time.Second && !finished {
			return
		} else {
			last = now
		}
		percent := int64(100)
		if p.Offsets > 0 {
			percent = 100 * p.OffsetsDone / p.Offsets
		}
		speed := int64(float64(p.Bytes) / max(time.Since(began).Seconds(), 1))
		bar.Note(fmt.Sprintf("%s: %d%%, %d of %s, %s read, %s/s", verb, percent, p.PartitionsDone,
			output.Plural(int(p.Partitions), "partition", "partitions"), health.Size(p.Bytes), health.Size(speed)))
	}
	return work, bar.End, nil
}

// damaged gives an error about damage the exit code of something that was refused.
func damaged(err error) error {
	var damage *backup.DamageError
	if errors.As(err, &damage) {
		return exitcode.With(exitcode.Refused, err)
	}
	return err
}

// findToRestore returns the backup with the id. Without one it returns the newest, unless that is in doubt.
func findToRestore(ctx context.Context, place backup.Place, id string, want backup.Wanted) (m backup.Manifest, err error) {
	if id == "" {
		id, err = backup.Choose(ctx, place, want)
	}
	if errors.As(err, new(*backup.DoubtError)) {
		return m, exitcode.With(exitcode.Refused, err)
	}
	if err != nil {
		return m, damaged(err)
	}
	m, err = backup.Find(ctx, place, id)
	return m, damaged(err)
}

const restoreIDHelp = "backup to use (default: the newest complete one, unless it lacks something or another may be meant)"

func placeAnd(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return exitcode.Invalid(fmt.Errorf("%s needs a PLACE: a directory, or s3://BUCKET/PREFIX, or azure://ACCOUNT/CONTAINER/PREFIX", cmd.CommandPath()))
	}
	return nil
}
