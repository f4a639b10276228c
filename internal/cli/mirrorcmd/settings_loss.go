package mirrorcmd

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/switchover"
	"github.com/raftsman/raftsman/internal/model/config"
)

// acceptance decides about what this cluster's settings would lose once it is writable.
type acceptance struct {
	given  bool
	forced bool
	// earlier says that the promotion was requested before this command, which only waits for it.
	earlier bool
	warned  map[string]bool
}

func (a *acceptance) bind(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.given, "accept-loss", false, "go ahead even if settings here, such as a shorter retention, delete what the source keeps")
}

// check refuses as the node would, so that nothing is asked or begun first. Otherwise it warns of each entry, once.
func (a *acceptance) check(cmd *cobra.Command, lost report.Loss) error {
	if refusal, ok := errors.AsType[report.Refusal](lost.Check(a.forced, a.given || a.earlier)); ok {
		lines := textio.PrintableLines(strings.Join(refusal.Lines(), "\n"))
		return exitcode.With(exitcode.Refused, fmt.Errorf("this would lose what the source keeps:\n%s", lines))
	}
	if a.warned == nil {
		a.warned = map[string]bool{}
	}
	for _, e := range lost {
		if !a.warned[e.Message] {
			a.warned[e.Message] = true
			output.Warnf(cmd.ErrOrStderr(), "%s", e.Message)
		}
	}
	return nil
}

// sendAccepting sends a request with the acceptance. A node of an earlier version refuses that field, and does not need it.
func sendAccepting(accept *bool, send func() error) error {
	err := send()
	if *accept && cmdutil.HasStatus(err, http.StatusBadRequest) && strings.Contains(err.Error(), "accept_loss") {
		*accept = false
		return send()
	}
	return err
}

// checkSettings applies the acceptance to the promotion's topics. Unless it is forced, it waits for what is unknown.
func (p *promotion) checkSettings(cmd *cobra.Command, m report.Mirror) error {
	lost := m.SettingsLoss.Where(func(e report.Lost) bool { return e.Concerns(p.selects) })
	if m.SettingsLoss == nil {
		lost = report.Loss{{Message: switchover.SettingsUnknown}}
	} else if !p.wish.Force {
		lost = lost.Known()
	}
	return p.accept.check(cmd, lost)
}

// recheckSettings cancels the promotion if a loss shows only while it waits, as it does with a new mirror.
func (p *promotion) recheckSettings(cmd *cobra.Command, m report.Mirror) error {
	refusal := p.checkSettings(cmd, m)
	if refusal == nil {
		return nil
	}
	if p.joined {
		return fmt.Errorf("%w; an earlier promotion continues, unless you cancel it with raftsman mirror resume %s", refusal, p.name)
	}
	if err := p.to.call(cmd, http.MethodPost, "/"+p.name+"/resume", nil, new(httpapi.MirrorChanged)); err != nil {
		return fmt.Errorf("cancel the promotion: %s: %s", err.Error(), refusal.Error()) // without an exit code, so that it is retried
	}
	return fmt.Errorf("%w; the promotion is cancelled", refusal)
}

// warnOfOverrides names what a mirror's own settings can do at once. Retention waits for the promotion, which names it.
func warnOfOverrides(cmd *cobra.Command, mirror string, overrides map[string]*string) {
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		def, known := config.Topic(name)
		value := overrides[name]
		if !known || value == nil {
			continue
		}
		for _, risk := range def.Loses() {
			atOnce := risk.Compacts() || risk.Kind == losses.Protection
			if !atOnce || !risk.When.Reaches(*value) {
				continue
			}
			only := ""
			if risk.If != "" {
				only = " if " + string(risk.If)
			}
			output.Warnf(cmd.ErrOrStderr(), "topic copies of mirror %s %s with %s=%s%s, unless the source keeps no more; this does not wait for a promotion",
				mirror, risk.Effect, name, config.Readable(name, *value), only)
		}
	}
}
