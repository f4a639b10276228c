package auth_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestACLsOfGroups(t *testing.T) {
	acl := func(permission auth.Permission, principal, topic string) auth.ACL {
		return auth.ACL{Permission: permission, Principal: principal, Host: "*", Operation: auth.Write, Type: auth.TopicType, Name: topic, Pattern: auth.Literal}
	}
	p := auth.NewPolicy(nil, []auth.ACL{
		acl(auth.Allow, "Group:sales", "orders"), acl(auth.Allow, "Group:*", "notes"),
		acl(auth.Allow, "User:*", "news"), acl(auth.Allow, "User:al", "own"), acl(auth.Allow, "User:al", "diary"),
		acl(auth.Deny, "Group:interns", "orders"), acl(auth.Deny, "Group:interns", "own"), acl(auth.Deny, "Group:*", "news"),
		acl(auth.Deny, "User:bo", "orders"),
	}, nil)
	f := func(c auth.Caller, want ...string) {
		t.Helper()
		for _, caller := range []*auth.Caller{&c, auth.CallerOfAuthor(c.Author())} {
			got := slices.DeleteFunc([]string{"orders", "notes", "news", "own", "diary"}, func(topic string) bool { return !p.Allows(caller, auth.Write, auth.Topic(topic)) })
			if !slices.Equal(got, want) || p.AllowsSome(caller, auth.Write, auth.TopicType) != (want != nil) {
				t.Errorf("%+v may write to %v, want %v", caller, got, want)
			}
		}
	}
	f(auth.Caller{Principal: "User:al"}, "news", "own", "diary")
	f(auth.Caller{Principal: "User:sales", Groups: []string{}}, "news")
	f(auth.Caller{Principal: "User:al", Groups: []string{"sales"}}, "orders", "notes", "own", "diary")
	f(auth.Caller{Principal: "User:al", Groups: []string{"interns", "sales"}}, "notes", "diary")
	f(auth.Caller{Principal: "User:bo", Groups: []string{"sales"}}, "notes")
	f(auth.Caller{Principal: "User:al", UnknownGroups: true}, "diary")
	f(auth.Caller{Principal: "User:bo", UnknownGroups: true})

	many := auth.Caller{Principal: "User:al", Groups: []string{"interns", strings.Repeat("x", 20_000)}}
	if c := auth.CallerOfAuthor(many.Author()); c.Principal != many.Principal || !c.UnknownGroups {
		t.Errorf("an author with too many groups is %+v", c)
	}
}
