package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListGroups
//
//	4    a filter by state, case-insensitive (KIP-518)
//	5    a filter by type (KIP-848)

func (m *Machine) list(w waiter, req *kmsg.ListGroupsRequest) {
	resp := kmsg.NewPtrListGroupsResponse()
	for _, g := range m.sorted() {
		listed := kmsg.ListGroupsResponseGroup{
			Group:        g.name,
			ProtocolType: g.protocolType,
			GroupState:   g.state.String(),
			GroupType:    g.membership.groupType().name,
		}
		if passesFilter(listed.GroupState, req.StatesFilter) && passesFilter(listed.GroupType, req.TypesFilter) {
			resp.Groups = append(resp.Groups, listed)
		}
	}
	m.reply(w, resp)
}

// passesFilter reports whether the filter is empty or has the value, ignoring case.
func passesFilter(value string, filter []string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, value) })
}
