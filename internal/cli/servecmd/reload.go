package servecmd

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
	"github.com/raftsman/raftsman/pkg/node"
)

// reloader returns what a running node does when it is told to read its settings
// again: the log level, --acl-report-only and the TLS files are taken over, and of all else that has changed in the file it
// says that it waits for a restart. Settings that are wrong change nothing. The
// client certificate for etcd is read at each connection anyway.
func (n *nodeFlags) reloader(cmd *cobra.Command, from cmdutil.Origins) func(*node.Node) error {
	began := settingsOf(cmd.Flags(), from)
	log, level := n.cfg.Logger, n.cfg.LogLevel
	return func(running *node.Node) (err error) {
		var pending error
		defer func() { running.NoteReload(cmp.Or(err, pending)) }()
		var fresh nodeFlags
		again := &cobra.Command{Use: cmd.Use}
		fresh.bind(again.Flags())
		if err := copyFlags(cmd.Flags(), again.Flags()); err != nil {
			return err
		}
		from, err := fresh.load(again)
		if err != nil {
			return err
		}
		var l slog.Level
		if err := l.UnmarshalText([]byte(fresh.logLevel)); err != nil {
			return fmt.Errorf("--log-level %q: %w", fresh.logLevel, err)
		}
		level.Set(l)
		log.Info("reloaded the settings", "log_level", fresh.logLevel)
		if waiting := changed(began, settingsOf(again.Flags(), from)); len(waiting) > 0 {
			pending = fmt.Errorf("a restart is needed for %v", waiting)
			log.Warn("some changed settings need a restart", "settings", waiting)
		}
		return running.ReloadSecurity(fresh.cfg.Security.ACLReportOnly)
	}
}

// reloadOnHangup reloads a gateway's certificates at each SIGHUP, until stop is called.
func reloadOnHangup(keyring *tlsnet.Keyring, log *slog.Logger) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	var wg sync.WaitGroup
	wg.Go(func() {
		for range hangups {
			if err := keyring.Reload(); err != nil {
				log.Error("cannot reload the TLS certificates; keeping the previous ones", "do", "correct the files", "err", err)
			}
		}
	})
	return func() {
		signal.Stop(hangups)
		close(hangups)
		wg.Wait()
	}
}

// copyFlags sets in to what was given on the command line.
func copyFlags(from, to *pflag.FlagSet) (err error) {
	from.Visit(func(f *pflag.Flag) {
		if err != nil || cmdutil.IsProfileFlag(f.Name) {
			return
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			g := to.Lookup(f.Name)
			g.Changed = true
			err = g.Value.(pflag.SliceValue).Replace(list.GetSlice())
			return
		}
		err = to.Set(f.Name, f.Value.String())
	})
	return err
}

// changed names the settings whose value is another one, but for those that take
// effect at once. Where both are defaults a value was only filled in.
func changed(before, after []setting) (names []string) {
	for i, b := range before {
		a := after[i]
		same := fmt.Sprint(a.Value) == fmt.Sprint(b.Value)
		if a.Name != "log-level" && a.Name != "acl-report-only" && !same && !(a.Origin == "default" && b.Origin == "default") {
			names = append(names, a.Name)
		}
	}
	slices.Sort(names)
	return names
}
