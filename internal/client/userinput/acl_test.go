package userinput

import (
	"testing"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestACLsWithoutEffect(t *testing.T) {
	f := func(kind auth.ResourceType, name string, op auth.Operation, host, cause string) {
		t.Helper()
		a := CompleteACL(auth.ACL{Permission: auth.Deny, Principal: "User:a", Host: host, Operation: op, Type: kind, Name: name, Pattern: auth.Literal})
		hasCause(t, a.String(), CheckACL(a), cause)
	}
	f(auth.ClusterType, "", auth.Alter, "", "")
	f(auth.TopicType, "*", auth.Read, "0.0.0.0/0", "")
	f(auth.GroupType, "my group", auth.All, "10.0.0.1", "")
	f(auth.TopicType, "", auth.Read, "", "is empty")
	f(auth.TopicType, "a,b", auth.Read, "", "only letters")
	f(auth.TopicType, "a.*", auth.Read, "", "no wildcard")
	f(auth.GroupType, "a\u200bb", auth.Read, "", "invisible")
	f(auth.GroupType, "a", auth.Write, "", "does not apply")
	f(auth.DelegationTokenType, "a", auth.Describe, "", "no request needs")
	f(auth.TopicType, "a", auth.Read, "db.corp", "not resolved")
	f(auth.TopicType, "a", auth.Read, "0.0.0.0", "no client has")
}

func TestQuotasWithoutEffect(t *testing.T) {
	f := func(user, clientID, ip, cause string) {
		t.Helper()
		entity, err := Entity(user, clientID, ip)
		if err == nil {
			err = CheckEntity(entity)
		}
		hasCause(t, entity.Path(), err, cause)
	}
	f("User:a", DefaultEntity, "", "")
	f("", "", DefaultEntity, "")
	f("User:", "x", "", "no name")
	f("", "a,b", "", "like a list")
	f("", "", "::", "no client has")
}

func TestDeadLetterTopicsThatCannotWork(t *testing.T) {
	enabled := map[string]string{config.DeadLetterOptIn: "true"}
	for name, cause := range map[string]string{"dlq.a": "", "dlq.a b": "only letters", ".": "only letters", "..": "only letters", "__a": "must not start", "a": "must begin"} {
		hasCause(t, name, DeadLetterTopic{Name: name, Settings: enabled, Cluster: map[string]string{}}.Check(), cause)
	}
}
