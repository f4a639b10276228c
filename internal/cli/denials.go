package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// permissions are what commands need on the Kafka port, whose denials name no operation.
var permissions = map[string]string{
	"produce":           "write on the topic",
	"consume":           "read on the topic, and with --group on the group",
	"topic create":      "create on the topic or on the cluster",
	"topic delete":      "delete on the topic",
	"topic describe":    "describe on the topic",
	"topic alter":       "describe and alter-configs on the topic, and alter on it to add partitions",
	"group describe":    "describe on the group and on its topics",
	"group delete":      "delete on the group",
	"group reset":       "read on the group and on its topics",
	"txn list":          "describe on the transactional ids, and with --topic read on the topic",
	"txn describe":      "describe on the transactional id",
	"txn abort":         "write on the transactional id, or with --topic read on the topic and alter on the cluster",
	"user create":       "alter on the cluster",
	"user delete":       "alter on the cluster",
	"user list":         "describe on the cluster",
	"user set-password": "alter on the cluster",
	"quota list":        "describe-configs on the cluster",
	"quota set":         "alter-configs and describe-configs on the cluster",
	"backup create":     "read and describe-configs on the topics, and describe on the groups and on the topics __consumer_offsets and __transaction_state; with transactions also cluster-action on the cluster",
}

// explainDenials makes cmd and its subcommands say which permission a denied request needs.
func explainDenials(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		explainDenials(sub)
	}
	run := cmd.RunE
	if run == nil {
		return
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if !denied(err) {
			return err
		}
		_, path, _ := strings.Cut(cmd.CommandPath(), " ")
		return fmt.Errorf("%w\nThe ACLs deny this. It needs %s: see raftsman acl create --help", err, cmp.Or(permissions[path], "a further permission"))
	}
}

func denied(err error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED")
}
