package userinput

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// DefaultEntity stands for each user, client id or address without a quota of its own.
const DefaultEntity = "<default>"

// topicName matches the name of a topic, and each prefix of one.
var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// UserName takes a name with or without User: before it.
func UserName(text string) string { return strings.TrimPrefix(text, auth.UserPrefix) }

// CheckNewUser refuses a result of UserName that a login or an ACL would not spell the same way.
func CheckNewUser(name string) error {
	if err := auth.CheckUserName(name); err != nil {
		return err
	}
	if name == DefaultEntity {
		return fmt.Errorf("the user name %q is reserved for quotas: choose another", name)
	}
	return checkUser(name, "choose a name without it")
}

// Entity reads whom a quota is for. An empty text leaves its part out.
func Entity(user, clientID, ip string) (auth.Entity, error) {
	if user == auth.UserPrefix { // perhaps from a variable that is not set
		return auth.Entity{}, fmt.Errorf("the user %q has no name", user)
	}
	entity := auth.Entity{User: selector(UserName(user)), ClientID: selector(clientID), IP: selector(ip)}
	return entity, entity.Validate()
}

func selector(name string) auth.Selector {
	switch name {
	case "":
		return auth.Selector{}
	case DefaultEntity:
		return auth.Default()
	}
	return auth.Named(name)
}

// CheckEntity refuses an entity whose quotas would limit nobody.
func CheckEntity(e auth.Entity) error {
	const remedy = "name one, or write " + DefaultEntity + " for each without a quota of its own"
	if err := cmp.Or(checkUser(e.User.Name, remedy), checkName("client id", e.ClientID.Name, remedy), checkAddress(e.IP.Name, remedy)); err != nil {
		return fmt.Errorf("the quota would have no effect: %w", err)
	}
	return nil
}

// checkAddress refuses 0.0.0.0 and ::, which elsewhere stand for all addresses.
func checkAddress(address, wildcardRemedy string) error {
	if ip, err := netip.ParseAddr(address); err == nil && ip.IsUnspecified() {
		return fmt.Errorf("no client has the address %s: %s", address, wildcardRemedy)
	}
	return nil
}

func checkUser(name, wildcardRemedy string) error {
	kind, rest, hasKind := strings.Cut(name, ":")
	switch {
	case hasKind && strings.EqualFold(kind+":", auth.UserPrefix):
		return fmt.Errorf("the user name %.100q begins with a principal's type: the name is %.100q", name, strings.TrimSpace(rest))
	case hasKind && strings.EqualFold(kind+":", auth.GroupPrefix):
		return fmt.Errorf("%.100q is a group: name a user", name)
	case strings.HasPrefix(name, "cn="), strings.Contains(name, ",cn="):
		return nameError("user name", name, subjectRemedy)
	}
	return checkIdentity("user name", name, wildcardRemedy)
}
