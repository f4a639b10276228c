// Package filekind recognises a file that was given in place of another, and says what to do instead.
package filekind

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// Kind is a kind of file.
type Kind struct {
	name string
	use  string // what to do with such a file
	form string // how to write one
}

// The kinds that commands read.
var (
	NodeConfig = &Kind{"a node's configuration file", "Give it to raftsman serve --config.",
		`A node's configuration has flags of raftsman serve as lines of YAML, such as "data-dir: /var/lib/raftsman"; raftsman config print lists them.`}
	Profile = &Kind{"a profile", "Give it to --profile-file, or to raftsman profile create NAME --from-file.",
		`A profile has lines of YAML such as "brokers: HOST:9092"; raftsman profile create writes one.`}
	Apply = &Kind{"a file for raftsman apply", "Give it to raftsman apply -f.",
		"raftsman apply --help shows the YAML that the command reads."}
	ClientProperties = &Kind{"a Kafka client's properties file", "raftsman profile import NAME FILE makes a profile of it.",
		`A client's properties have lines such as "bootstrap.servers=HOST:9092".`}
)

var (
	brokerProperties = &Kind{name: "a Kafka broker's properties file",
		use: "Settings such as log.retention.hours are set in the running cluster: raftsman cluster config set NAME=VALUE."}
	assignments = &Kind{name: "a properties or environment file with NAME=VALUE lines"}
	strimzi     = &Kind{name: "a Strimzi manifest",
		use: "To take over that cluster's topics, ACLs and quotas, run raftsman export --brokers KAFKA:9092, and apply its output."}
	kubernetes = &Kind{name: "a Kubernetes manifest", use: "Give it to kubectl apply."}
	compose    = &Kind{name: "a Docker Compose file", use: "Give it to docker compose."}
	pem        = &Kind{name: "a PEM file with a certificate or a key", use: "Name it in a setting, such as a profile's ca or a node's tls-ca."}
)

// Check returns an error if data is recognisably of another kind. It returns nil for every valid file of the
// kind, and for one that merely has mistakes. The error never quotes the file, which may hold a password.
func (k *Kind) Check(data []byte) error {
	found := recognise(textio.Lenient(data))
	if found == nil || found == k || found == assignments && k == ClientProperties {
		return nil
	}
	return fmt.Errorf("it is %s, not %s. %s", found.name, k.name, strings.TrimSpace(found.use+" "+k.form))
}

var (
	// firstAssignment skips comments, blank lines and the heading of a section.
	firstAssignment = regexp.MustCompile(`\A(\s*([#!;].*|\[[\w .-]+\]))*\s*(?m:^)[ \t]*(export +)?\w[\w.-]*[ \t]*=`)
	clientSetting   = regexp.MustCompile(`(?m)^\s*(bootstrap\.servers|metadata\.broker\.list|security\.protocol|sasl\.mechanisms?)\s*=`)
	brokerSetting   = regexp.MustCompile(`(?m)^\s*(broker\.id|node\.id|process\.roles|zookeeper\.connect|(advertised\.)?listeners|log\.[a-z.]+|num\.partitions)\s*=`)
	pemBlock        = regexp.MustCompile(`(?m)^-----BEGIN [A-Z ]+-----`)

	applyKey   = regexp.MustCompile(`^(topics|groups|users|acls|quotas)$`)
	profileKey = regexp.MustCompile(`^(brokers|http|tls|ca|cert|key|plaintext|mechanism|user|password|password-file|token-file)$`)
	nodeKey    = regexp.MustCompile(`^(cluster|rack|seeds|secure|bootstrap|etcd-prefix|(data|node|kafka|http|peer|tls|wal|log|join|default|oauth|s3)-.+)$`)
)

// recognise returns nil if it cannot tell.
func recognise(text []byte) *Kind {
	if firstAssignment.Match(text) {
		switch {
		case brokerSetting.Match(text):
			return brokerProperties
		case clientSetting.Match(text):
			return ClientProperties
		}
		return assignments
	}
	var top map[string]any
	switch err := yaml.Unmarshal(text, &top); { // the first document
	case err != nil && pemBlock.Match(text):
		return pem
	case err != nil:
		return nil
	case top["apiVersion"] != nil && bytes.Contains(text, []byte("strimzi.io/v")):
		return strimzi
	case top["apiVersion"] != nil:
		return kubernetes
	case top["services"] != nil:
		return compose
	}
	return byKeys(top)
}

// byKeys returns the kind that most keys belong to, so that one stray key is still reported as such.
func byKeys(top map[string]any) *Kind {
	counts := map[*Kind]int{}
	for key, value := range top {
		_, nested := value.(map[string]any)
		switch {
		case applyKey.MatchString(key), key == "cluster" && nested:
			counts[Apply]++
		case value == nil: // a bare "cluster:" is valid in two kinds
		case profileKey.MatchString(key):
			counts[Profile]++
		case nodeKey.MatchString(strings.ReplaceAll(key, "_", "-")):
			counts[NodeConfig]++
		}
	}
	for kind, n := range counts {
		if 2*n > len(top) {
			return kind
		}
	}
	return nil
}
