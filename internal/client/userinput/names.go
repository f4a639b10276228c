package userinput

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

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
	if err := cmp.Or(checkUser(e.User.Name, remedy), checkLiteral("client id", e.ClientID.Name, remedy)); err != nil {
		return fmt.Errorf("the quota would have no effect: %w", err)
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
	}
	if wildcardHost.MatchString(name) && strings.Count(name, auth.Wildcard) == 1 {
		return checkLiteral("user name", strings.ReplaceAll(name, auth.Wildcard, "_"), wildcardRemedy)
	}
	return checkLiteral("user name", name, wildcardRemedy)
}

// wildcardHost finds the subject of a wildcard certificate, such as CN=*.example.com. Its * is part of the user's name.
var wildcardHost = regexp.MustCompile(`(?:^|CN=)\*\.[\w-]+\.\w`)

// checkLiteral refuses a name that is compared byte for byte, and that looks like a pattern or like another name.
func checkLiteral(what, name, wildcardRemedy string) error {
	var cause error
	switch {
	case strings.TrimSpace(name) != name:
		cause = errors.New("remove the space at its start or end")
	case strings.ContainsFunc(name, isInvisible):
		cause = errors.New("it has an invisible character or an unusual space: type it again")
	case strings.Contains(name, auth.Wildcard):
		cause = errors.New("* is no wildcard here: " + wildcardRemedy)
	default:
		return nil
	}
	return fmt.Errorf("%s %.100q: %w", what, name, cause)
}

// isInvisible allows the zero-width joiners, because some scripts need them.
func isInvisible(r rune) bool { return !unicode.IsPrint(r) && !unicode.Is(unicode.Join_Control, r) }
