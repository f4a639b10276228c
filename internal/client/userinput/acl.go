package userinput

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// ErrGroupsIgnored refuses an ACL for a group in a cluster whose nodes know no groups.
var ErrGroupsIgnored = errors.New("an ACL for a group would have no effect: first give all nodes --oauth-groups-claim")

// ForGroup reports whether an ACL's principal is a group.
func ForGroup(a auth.ACL) bool { return strings.HasPrefix(a.Principal, auth.GroupPrefix) }

// CompleteACL fills in what may be left out: the host, and the cluster's name.
func CompleteACL(a auth.ACL) auth.ACL {
	a.Host = cmp.Or(a.Host, auth.Wildcard)
	if a.Type == auth.ClusterType && a.Name == "" {
		a.Name = auth.ClusterName
		a.Pattern = auth.Literal
	}
	return a
}

// CheckACL refuses an ACL that is invalid, or that would not match the requests that it seems to name.
// As a deny, it would protect nothing.
func CheckACL(a auth.ACL) error {
	if err := a.Validate(); err != nil {
		return err
	}
	if err := cmp.Or(checkPrincipal(a.Principal), checkHost(a.Host), checkOperation(a), checkResource(a)); err != nil {
		return fmt.Errorf("the ACL would have no effect: %w", err)
	}
	return nil
}

var secondPrincipal = regexp.MustCompile(`(?i)[,; ](?:User|Group):`)

func checkPrincipal(principal string) error {
	const remedy = "it stands for all only by itself, as in User:*"
	kind, name, _ := strings.Cut(principal, ":")
	switch {
	case !auth.CanMatch(principal):
		return fmt.Errorf("principal %.100q: use User:NAME or Group:NAME, with a capital letter", principal)
	case secondPrincipal.MatchString(name):
		return fmt.Errorf("%.100q names several principals: give each one separately", principal)
	case name == auth.Wildcard:
		return nil
	case kind+":" == auth.UserPrefix:
		return checkUser(name, remedy)
	}
	return checkIdentity("group", name, remedy)
}

func checkHost(host string) error {
	if _, ok := auth.ParseHost(host); !ok && host != auth.Wildcard {
		return fmt.Errorf("host %.100q: use an IP address, a CIDR range or *; host names are not resolved", host)
	}
	return checkAddress(host, "write * for all")
}

func checkOperation(a auth.ACL) error {
	var names []string
	for _, op := range a.Type.Operations() {
		names = append(names, op.String())
	}
	switch {
	case len(names) == 0:
		return fmt.Errorf("no request needs a permission on a %s: leave the ACL out", a.Type)
	case !a.Operation.AppliesTo(a.Type):
		return fmt.Errorf("%s does not apply to a %s: use %s or all", a.Operation, a.Type, strings.Join(names, ", "))
	}
	return nil
}

func checkResource(a auth.ACL) error {
	if a.Name == auth.Wildcard && a.Pattern == auth.Literal {
		return nil
	}
	const remedy = "it stands for all only as the whole name; for a prefix, leave it out and mark the name as a prefix (--prefixed, or prefixed: true)"
	isImpossible := a.Type == auth.TopicType && !topicName.MatchString(a.Name)
	if isImpossible && !strings.Contains(a.Name, auth.Wildcard) {
		return fmt.Errorf("topic %.100q: a name has only letters, digits, '.', '_' and '-'; give several topics separately", a.Name)
	}
	return checkName(a.Type.String(), a.Name, remedy)
}
