package kafka

import (
	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/budget"
	"github.com/raftsman/raftsman/internal/fair"
)

// creator is a request as the budgets of stored state see it.
type creator struct{ x *exchange }

func (x *exchange) creator() budget.Creator { return creator{x} }

func (c creator) Identity() fair.Identity { return c.x.caller.Identity(c.x.clientID) }

func (c creator) SeesOwners() bool { return c.x.sees(auth.Describe, auth.Cluster()) }
