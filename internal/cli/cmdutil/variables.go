package cmdutil

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/suggest"
)

// kubernetes sets such variables for each service; one may be named raftsman.
var kubernetes = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT|PORT_[0-9]+_(TCP|UDP)(_(PROTO|PORT|ADDR))?)$`)

// checkVariables refuses the variables that 0.1.0 took for misspelt settings. It only warns of
// other near misses, because a script may have its own use for them.
func checkVariables(stderr io.Writer, names []string) (errs []error) {
	for _, kv := range os.Environ() {
		variable, value, _ := strings.Cut(kv, "=")
		rest, ours := strings.CutPrefix(variable, "RAFTSMAN_")
		name := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		if !ours || value == "" || slices.Contains(names, name) || slices.Contains(otherVariables, variable) || kubernetes.MatchString(variable) {
			continue
		}
		if near := suggest.NearestWithoutSwaps(name, names); slices.Contains(firstSettings, near) {
			errs = append(errs, fmt.Errorf("environment %s: unknown setting; did you mean %s?", variable, environment(near)))
		} else if near = suggest.Nearest(name, names); near != "" {
			output.Warnf(stderr, "environment %s is no setting and is ignored; did you mean %s?", variable, environment(near))
		}
	}
	return errs
}

// otherVariables are read elsewhere.
var otherVariables = []string{compatVariable, "RAFTSMAN_CONFIG", "RAFTSMAN_BROKERS", "RAFTSMAN_HTTP", "RAFTSMAN_IMAGE", "RAFTSMAN_PROFILE", "RAFTSMAN_PROFILE_FILE", "RAFTSMAN_USER", "RAFTSMAN_PASSWORD", "RAFTSMAN_SEED"}

// firstSettings are those of 0.1.0. Never add to them.
var firstSettings = strings.Fields(`
	addr advertise auto-create-topics bootstrap catchup-concurrency catchup-rate cluster cluster-secret-file compaction-memory
	compaction-rate data-dir default-partitions default-replication-factor discover discover-group discover-interface
	discover-test-delay discover-timeout discoverable drain-timeout election-timeout etcd-cacert etcd-cert etcd-client-port
	etcd-discovery-srv etcd-endpoints etcd-key etcd-password-file etcd-peer-port etcd-prefix etcd-user group-initial-rebalance-delay
	group-max-session-timeout group-max-size group-min-session-timeout heartbeat-timeout http-addr http-advertise http-allowed-hosts
	http-allowed-origins http-max-request-bytes http-max-requests http-nodes join kafka-addr kafka-advertise kafka-gateway-addr
	kafka-gateway-advertise kafka-listener kafka-max-connections kafka-max-request-memory kafka-max-response-memory leader-lease
	leader-return-delay log-format log-level log-requests message-max-bytes metrics-topics min-free-disk node-id node-listener nodes
	offset-metadata-max-bytes offsets-retention offsets-retention-check-interval offsets-topic-partitions
	offsets-topic-replication-factor peer-addr peer-advertise pprof rack raft-store rebalance-moves rebalance-rate rebuild-damaged
	replica-rebuild-delay replica-selector scrub-rate segment-bytes session-ttl trace-endpoint trace-sample wal-file-size
	wal-size-limit`)
