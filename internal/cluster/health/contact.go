package health

import (
	"fmt"
)

// Contact is how much of the cluster a node exchanges messages with. Higher values are worse. The
// numbers are part of the protocol.
type Contact uint8

// The values of Contact.
const (
	ContactFull     Contact = iota
	ContactPartial          // some node is missing
	ContactMinority         // at least half of the nodes are missing, and may know more than this one
	ContactCutOff           // a majority is missing, and serves without this node as far as it can tell
)

// cutOff explains why the asked node is not ready. To the other nodes it is down.
func cutOff(in *Input) []Finding {
	if !in.Conditions[in.Self].CutOff {
		return nil
	}
	return []Finding{{
		Kind: "node-cut-off", Severity: Degraded,
		What: fmt.Sprintf("node %d has no contact with most nodes, so it sends clients away, and this report covers only what it sees", in.Self),
		Do:   "ask another node before you recover anything; if the others are running, check routes and firewalls between the peer addresses in both directions",
	}}
}
