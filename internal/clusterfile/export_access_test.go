package clusterfile

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// Each of these entries works in a Kafka, and looks like a mistake.
const oddAccess = `
users: [{name: "a,b"}]
acls:
- {deny: "User:carol", group: "billing-*", operation: read}
- {allow: "User:a,b", group: "what?", operation: read}
- {allow: "User:carol", group: billing, operation: write}
- {allow: "ServiceAccount:etl", topic: orders, operation: read}
quotas: [{client-id: "etl (a, b)", producer-byte-rate: 1MiB}]
`

func TestExportKeepsOddEntriesAndApplyTakesThem(t *testing.T) {
	const entries, empty = 6, "users: []\nacls: []\nquotas: []"
	_, refused := newPlan(parse(t, oddAccess), stateOf(t, empty), Options{}, "me")
	expect.That(len(refused)).Is(t, entries)

	kafka := stateOf(t, oddAccess)
	kafka.brokerRetention = settings{}
	kafka.dropRefusedAccess()
	exported, err := kafka.Format()
	expect.That(strings.Count(string(exported), "force: true"), len(kafka.leftOut), err).Is(t, entries, 0, nil)

	plan := planOf(t, empty, string(exported), false)
	expect.That(len(plan.Changes()), strings.Count(plan.Warnings.Error(), "would have no effect")).Is(t, entries, entries-1)
}
