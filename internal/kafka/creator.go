package kafka

import (
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// creator is a request as the budgets of stored state see it.
type creator struct{ x *exchange }

func (x *exchange) creator() budget.Creator { return creator{x} }

func (c creator) Identity() fair.Identity { return c.x.caller.Identity(c.x.clientID) }

func (c creator) SeesOwners() bool { return c.x.sees(auth.Describe, auth.Cluster()) }
