package enroll

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// State is what decides who may use a cluster, with its secrets. Encrypted backups store it.
type State struct {
	cluster.Access
	Denied     []string       `json:"denied,omitempty"`    // from the deny files, sorted
	Authority  *pki.Authority `json:"authority,omitempty"` // nil with the operator's own certificates
	SuperUsers []string       `json:"super_users"`
	// Flags are a node's other settings about access, for the operator to give again.
	Flags map[string]string `json:"flags,omitempty"`
	// Warnings say what the state lacks. A restore repeats them.
	Warnings []string `json:"warnings,omitempty"`
}

// Export is one node's part of the State: only some nodes hold the CA's key, and each has its own
// deny file.
type Export struct {
	State     State            `json:"state"`
	ClusterID string           `json:"cluster_id"`
	Revision  int64            `json:"revision"` // of State.Access
	BuiltInCA bool             `json:"built_in_ca"`
	Others    map[int32]string `json:"other_nodes"` // their HTTP addresses; empty for one that is down
}

// Export answers a superuser. It refuses nodes, whose requests are not audited.
func (s *Service) Export(ctx context.Context, _ struct{}) (Export, error) {
	if auth.CallerOf(ctx).Role != auth.Client {
		return Export{}, refuse(http.StatusForbidden, "a node's certificate cannot export the security state: log in as a superuser")
	}
	v := s.Store.View()
	if v.Meta == nil {
		return Export{}, cluster.ErrUnavailable
	}
	access, err := v.Access()
	if err != nil {
		return Export{}, refuse(http.StatusConflict, "%v", err)
	}
	e := Export{
		State:     State{Access: access, Denied: s.Gate.Denied(), SuperUsers: s.SuperUsers, Flags: s.Flags},
		ClusterID: v.Meta.ClusterID, Revision: v.Revision, BuiltInCA: s.creds.BuiltIn(), Others: make(map[int32]string),
	}
	if s.holds(recordOf(v)) {
		e.State.Authority = s.authority.Load()
	}
	for _, n := range StatusOf(v).Nodes {
		if n.Node != s.Self {
			e.Others[n.Node] = v.Nodes[n.Node].HTTP
		}
	}
	return e, nil
}

// Merge adds another node's part. It keeps the newest Access and CA, and the denials of both.
func (e *Export) Merge(node int32, other Export) {
	if s := other.State; !slices.Equal(s.SuperUsers, e.State.SuperUsers) || !maps.Equal(s.Flags, e.State.Flags) {
		e.State.Warnings = append(e.State.Warnings, fmt.Sprintf("node %d had other settings, which a restore does not apply: superusers %q, flags %q", node, s.SuperUsers, s.Flags))
	}
	if other.Revision > e.Revision {
		e.State.Access, e.Revision = other.State.Access, other.Revision
	}
	if have, ca := e.State.Authority, other.State.Authority; have == nil || ca != nil && ca.Generation > have.Generation {
		e.State.Authority = ca
	}
	denied := slices.Concat(e.State.Denied, other.State.Denied)
	slices.Sort(denied)
	e.State.Denied = slices.Compact(denied)
}

// Encode returns the State of merged exports, as a backup stores it.
func (e *Export) Encode() (json.RawMessage, error) {
	if e.BuiltInCA && e.State.Authority == nil {
		return nil, errors.New("no node that holds the CA's key answers: see raftsman security status, or back up without --security")
	}
	return json.Marshal(e.State)
}
