package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
)

// equivalents lists, for a command line of raftsman, its names in rpk, kaf, kafkactl, Confluent's CLI
// and Kafka's scripts.
var equivalents = map[string][]string{
	"consume":                {"topic consume", "topic read", "topic tail", "kafka-console-consumer"},
	"produce":                {"topic produce", "topic write", "kafka-console-producer"},
	"topic":                  {"kafka-topics"},
	"topic list":             {"get topics", "list topics"},
	"topic create":           {"create topic", "topic add"},
	"topic delete":           {"delete topic", "topic remove"},
	"topic describe":         {"describe topic", "topic info", "topic get", "topic show", "topic describe-storage", "kafka-get-offsets"},
	"topic config set":       {"alter topic", "topic set-config", "topic set-config", "topic add-config"},
	"topic config get":       {"topic config describe", "topic config list", "topic config show"},
	"export":                 {"cluster config export"},
	"apply":                  {"cluster config import"},
	"topic set --partitions": {"topic add-partitions"},
	"topic trim":             {"topic trim-prefix", "delete records", "kafka-delete-records"},
	"group":                  {"consumer-group", "kafka-consumer-groups", "kafka-groups", "share-group", "kafka-share-groups"},
	"group list":             {"get consumer-groups"},
	"group describe":         {"group lag", "group info", "group offsets", "describe consumer-group"},
	"group reset":            {"group seek", "group commit", "group reset-offsets", "reset"},
	"group config set":       {"group alter"},
	"group config get":       {"group config describe", "group config list", "group config show"},
	"cluster status":         {"cluster info", "cluster metadata", "cluster describe", "status", "kafka-cluster", "kafka-metadata-quorum"},
	"cluster config":         {"node config", "broker config", "kafka-configs"},
	"cluster config get":     {"config get", "cluster config describe", "cluster config list", "cluster config show", "cluster config status"},
	"cluster config set":     {"config set", "cluster config edit"},
	"cluster config unset":   {"cluster config delete", "cluster config reset", "cluster config force-reset"},
	"cluster check":          {"cluster self-test"},
	"cluster level":          {"kafka-features"},
	"cluster verify":         {"kafka-replica-verification"},
	"client list":            {"cluster connections"},
	"node":                   {"broker", "brokers", "cluster brokers", "redpanda admin brokers"},
	"node list":              {"get brokers"},
	"node drain":             {"cluster maintenance"},
	"node undrain":           {"cluster maintenance disable"},
	"partition list":         {"cluster partitions", "cluster logdirs", "kafka-log-dirs"},
	"partition move":         {"cluster partitions move", "partition reassign", "kafka-reassign-partitions"},
	"partition transfer":     {"cluster partitions transfer-leadership", "kafka-leader-election"},
	"txn":                    {"cluster txn", "transactions", "kafka-transactions"},
	"acl":                    {"security acl", "kafka-acls"},
	"user":                   {"security user", "acl user"},
	"user set-password":      {"user update"},
	"quota":                  {"cluster quotas"},
	"profile describe":       {"profile print", "profile current"},
	"profile use":            {"config use-context", "config use-cluster", "context use"},
	"bench produce":          {"kafka-producer-perf-test"},
	"bench consume":          {"kafka-consumer-perf-test"},
	"debug segment":          {"kafka-dump-log"},
	"serve":                  {"start", "redpanda start", "kafka-server-start"},
	"dev":                    {"container start"},
	"completion":             {"generate shell-completion"},
}

// executeArgs runs a command line. If that fails because the command is another tool's, the error
// names the equivalent.
func executeArgs(ctx context.Context, root *cobra.Command, args []string) error {
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil || !cmd.HasSubCommands() {
		return err
	}
	if theirs, ours := findEquivalent(args); ours != "" {
		return exitcode.Invalid(fmt.Errorf("unknown command %q; use raftsman %s", theirs, ours))
	}
	return err
}

// findEquivalent returns the longest name of another tool that the arguments begin with, after any flags.
func findEquivalent(args []string) (theirs, ours string) {
	for len(args) > 1 && strings.HasPrefix(args[0], "-") {
		if !strings.Contains(args[0], "=") {
			args = args[1:]
		}
		args = args[1:]
	}
	typed := strings.Replace(strings.Join(args, " ")+" ", ".sh ", " ", 1)
	for command, names := range equivalents {
		for _, name := range names {
			if len(name) > len(theirs) && strings.HasPrefix(typed, name+" ") {
				theirs, ours = name, command
			}
		}
	}
	return theirs, ours
}
