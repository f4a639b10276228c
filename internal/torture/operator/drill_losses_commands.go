//go:build simulation

package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/raftsman/raftsman/internal/base/exitcode"
)

const withLetters = "errors.deadletterqueue.topic.name=" + letterTopic + " errors.deadletterqueue.copy.record.enable=true"

// trialCommands return what was said before anything changed.
var trialCommands = []func(*trials, context.Context) (string, error){
	(*trials).configure, (*trials).configure, (*trials).applyFile, (*trials).applyFile,
	(*trials).configureStandby, (*trials).trim, (*trials).exchange, (*trials).exchange,
}

func (t *trials) retention() string { return pick(t.rnd, []string{shortRetention, "1d", "-1"}) }

func (t *trials) configure(ctx context.Context) (string, error) {
	topic := pick(t.rnd, trialTopics)
	return t.previewed(ctx, t.primary, pick(t.rnd, []string{
		"cluster config set log.retention.ms=" + t.retention(),
		"topic config set " + topic + " retention.ms=" + t.retention(),
		"topic config unset " + topic + " retention.ms",
		"topic set " + topic + " --config retention.ms=" + t.retention(),
		"topic config set " + topic + " deletion.protection.enable=" + pick(t.rnd, []string{"true", "false"}),
		"group config set " + rejectGroup + " " + withLetters,
		"group config unset " + rejectGroup + " errors.deadletterqueue." + pick(t.rnd, []string{"topic.name", "copy.record.enable"}),
	}))
}

// configureStandby names nothing, because the standby's settings have no effect before a promotion.
func (t *trials) configureStandby(ctx context.Context) (string, error) {
	return "", t.mustUnlessProtected(ctx, t.standby, pick(t.rnd, []string{
		"cluster config set --accept-loss log.retention.ms=" + t.retention(),
		"mirror set " + mirrorOf(t.primary) + " --config retention.ms=" + t.retention(),
		"group config set " + rejectGroup + " errors.deadletterqueue.topic.name=",
	}))
}

func (t *trials) trim(ctx context.Context) (string, error) {
	topic := pick(t.rnd, trialTopics)
	preview, err := t.previewed(ctx, pick(t.rnd, []*DrillSite{t.primary, t.primary, t.standby}), "topic trim --yes --before end "+topic)
	if strings.Contains(preview, "NEW START") {
		preview = topic + " may lose records"
	}
	return preview, err
}

// applyFile applies one file to both clusters. Its prefix must spare the load's share group.
func (t *trials) applyFile(ctx context.Context) (string, error) {
	text := pick(t.rnd, []string{"", "cluster: {config: {transaction.state.log.num.partitions: 2, log.retention.ms: " + t.retention() + "}}\n"})
	text += fmt.Sprintf("topics: [{name: %s, config: {segment.ms: 5s%s}}]\n", pick(t.rnd, trialTopics[:2]), pick(t.rnd, []string{"", ", retention.ms: " + t.retention()}))
	text += "groups: " + pick(t.rnd, []string{
		"[]", "[{name: " + rejectGroup + ", config: {share.retry.backoff.ms: 1s}}]",
		"[{name: " + rejectGroup + ", config: {" + strings.NewReplacer("=", ": ", " ", ", ").Replace(withLetters) + "}}]",
	})
	file := filepath.Join(t.Dir, "cluster.yaml")
	if err := cmp.Or(os.MkdirAll(t.Dir, 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
		return "", err
	}
	t.logf("the file has %s", text)
	line := "apply --prune --yes --prune-prefix kept- -f " + file
	preview, err := t.previewed(ctx, t.primary, line)
	return preview, cmp.Or(err, violates(requestsHold, t.mustUnlessProtected(ctx, t.standby, line+" --accept-loss")))
}

var printedRemedy = regexp.MustCompile(`(?m)to avoid that, run raftsman (.*)$`)

// exchange switches, or promotes and then fails back. A refusal is the preview of either.
func (t *trials) exchange(ctx context.Context) (named string, err error) {
	switchLine := fmt.Sprintf("mirror switch %s --yes --reverse-name %s --source-http %s", mirrorOf(t.primary), mirrorOf(t.standby), addresses(t.primary))
	line := pick(t.rnd, []string{switchLine, switchLine, "mirror promote " + mirrorOf(t.primary)})
	_, err = t.execute(ctx, t.standby, line)
	switch refused := err != nil && exitcode.Of(err) == exitcode.Refused; {
	case refused && !isProtected(err) && t.rnd.IntN(2) == 0:
		t.count("losses accepted")
		named, err = err.Error(), t.must(ctx, t.standby, line+" --accept-loss")
	case refused:
		t.count("losses avoided by the printed remedy")
		for _, found := range printedRemedy.FindAllStringSubmatch(err.Error(), -1) {
			if err := t.must(ctx, t.standby, found[1]); err != nil {
				return "", violates(remediesWork, err)
			}
		}
		err = violates(remediesWork, t.must(ctx, t.standby, line))
	}
	if err == nil && line != switchLine {
		err = t.failBack(ctx, switchLine+" --accept-loss")
	}
	t.primary, t.standby = t.standby, t.primary
	return named, err
}

// failBack lifts the protection of the former primary's topics, if that keeps it from following.
func (t *trials) failBack(ctx context.Context, line string) error {
	if err := t.must(ctx, t.standby, line); !isProtected(err) {
		return err
	}
	for _, topic := range trialTopics {
		if err := t.must(ctx, t.primary, "topic config set "+topic+" deletion.protection.enable=false"); err != nil {
			return err
		}
	}
	return violates(remediesWork, t.must(ctx, t.standby, line))
}

// previewed runs a command after its preview, which it returns. Both must succeed, or both be refused. A command
// that needs --accept-loss is repeated with it.
func (t *trials) previewed(ctx context.Context, at *DrillSite, line string) (string, error) {
	preview, refusal := t.execute(ctx, at, line+" --dry-run")
	_, err := t.execute(ctx, at, line)
	if err != nil && strings.Contains(err.Error(), "give --accept-loss") {
		t.count("losses accepted")
		_, err = t.execute(ctx, at, line+" --accept-loss")
	}
	switch {
	case (err == nil) != (refusal == nil):
		return "", violates(previewsHold, fmt.Errorf("%s: the preview says %w, and the command %w", line, cmp.Or(refusal, errSuccess), cmp.Or(err, errSuccess)))
	case err != nil && exitcode.Of(err) != exitcode.Refused:
		return "", err
	}
	return preview, nil
}

var errSuccess = errors.New("success")

func (t *trials) must(ctx context.Context, at *DrillSite, line string) error {
	_, err := t.execute(ctx, at, line)
	return err
}

func (t *trials) mustUnlessProtected(ctx context.Context, at *DrillSite, line string) error {
	if err := t.must(ctx, at, line); !isProtected(err) {
		return err
	}
	return nil
}

func isProtected(err error) bool {
	return err != nil && strings.Contains(err.Error(), "a protected topic must keep its records")
}

// execute returns all that a command has printed. Unlike drill.command, it leaves the load's roles alone.
func (t *trials) execute(ctx context.Context, at *DrillSite, line string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	var out bytes.Buffer
	err := t.Execute(ctx, append(strings.Fields(line), "--http", addresses(at)), &out, &out, t.dial)
	if t.logf("%s: trial: %s: %q: %v", at.Name, line, out.String(), err); err != nil {
		err = fmt.Errorf("%s: %s: %w", at.Name, line, err)
	}
	return out.String(), err
}
