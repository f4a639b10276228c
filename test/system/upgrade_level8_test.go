//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// protectedLog can be neither deleted nor trimmed.
var protectedLog = place{"protected", 0}

// hasLevel8 reports whether the release has the schema registry and protection against deletion. The
// level's ACLs for groups and logouts need a secured cluster: see upgrade_tokens_test.go.
func (u *upgrade) hasLevel8() bool { return u.releasedLevel >= featurelevel.Registry }

// createLevel8 has the release write the state that will be in snapshots.
func (u *upgrade) createLevel8() {
	u.t.Helper()
	u.createStored(u.released, protectedLog.topic, 1, config.DeletionProtection+"=true")
	u.produce(protectedLog, kgo.NoCompression(), u.batches(1, time.Hour)...)
	u.writeSchemas(u.released)
}

func (u *upgrade) checkLevel8(when string) {
	u.t.Helper()
	if !u.hasLevel8() {
		return
	}
	u.checkSchemas(when)
	// A trim is refused without etcd too. compareConfigs checks the setting on every node.
	u.admin(when+": a refused trim", func(ctx context.Context, admin *kadm.Client) error {
		var below kadm.Offsets
		below.AddOffset(protectedLog.topic, protectedLog.partition, 1, -1)
		resp, err := admin.DeleteRecords(ctx, below)
		if err := errors.Join(err, resp.Error()); !errors.Is(err, kerr.PolicyViolation) {
			return fmt.Errorf("got %v, want POLICY_VIOLATION", err)
		}
		return nil
	})
}

// checkProtection checks that the release's protected topic cannot be deleted. It needs etcd.
func (u *upgrade) checkProtection() {
	u.t.Helper()
	if !u.hasLevel8() {
		return
	}
	u.admin("a refused deletion", func(ctx context.Context, admin *kadm.Client) error {
		if _, err := admin.DeleteTopic(ctx, protectedLog.topic); !errors.Is(err, kerr.PolicyViolation) {
			return fmt.Errorf("got %v, want POLICY_VIOLATION", err)
		}
		return nil
	})
}

// checkDeletionDisabled checks that the cluster deletes no topic.
func (e embeddedUpgrade) checkDeletionDisabled() {
	e.t.Helper()
	e.until("a refused deletion", func() error {
		if _, err := e.try("", "topic", "delete", "lines", "--yes"); err == nil || !strings.Contains(err.Error(), config.DeleteTopicEnable) {
			return fmt.Errorf("got %v, want a refusal that names %s", err, config.DeleteTopicEnable)
		}
		return nil
	})
}
