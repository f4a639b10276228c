package differential

import (
	"fmt"
	"strings"
)

func aclCases(s *session) {
	// It allows reading a topic by its literal name. Later fields replace earlier ones.
	acl := func(fields string) string {
		return "{ResourceType: 2, ResourceName: @t, ResourcePatternType: 3, Principal: 'User:@u', Host: '*', Operation: 3, PermissionType: 3, " + fields + "}"
	}
	filter := func(fields string) string {
		return "{ResourceType: 1, ResourcePatternType: 1, Principal: 'User:@u', Operation: 1, PermissionType: 1, " + fields + "}"
	}
	s.ask("an ACL", "CreateACLs 0-3 {Creations: "+acl("")+"}")
	for _, c := range [][2]string{
		{"a prefix", "ResourcePatternType: 4, ResourceName: @"}, {"a wildcard", "ResourceName: '*', Operation: 4"}, {"a denial", "ResourceType: 3, PermissionType: 2"},
		{"the cluster", "ResourceType: 4, ResourceName: kafka-cluster, Operation: 7"}, {"a transactional id", "ResourceType: 5, Operation: 4"},
		{"another name for the cluster", "ResourceType: 4"}, {"an empty name", "ResourceName: ''"}, {"a principal without a type", "Principal: @u"},
		{"any resource type", "ResourceType: 1"}, {"any pattern", "ResourcePatternType: 1"}, {"a matching pattern", "ResourcePatternType: 2"},
		{"any operation", "Operation: 1"}, {"any permission", "PermissionType: 1"}, {"an unknown operation", "Operation: 0"},
		{"a delegation token", "ResourceType: 6, Operation: 8, Principal: 'User:@other'"}, {"a user", "ResourceType: 7, Operation: 13, Principal: 'User:@other'"},
		{"two-phase commit", "ResourceType: 5, Operation: 15, Principal: 'User:@other'"},
	} {
		s.ask(c[0], "CreateACLs 3 {Creations: "+acl(c[1])+"}")
	}
	s.ask("a literal name", "DescribeACLs 0-3 "+filter("ResourceType: 2, ResourceName: @t, ResourcePatternType: 3"))
	for _, c := range [][2]string{
		{"all of a principal", ""}, {"what matches a name", "ResourceType: 2, ResourceName: @t, ResourcePatternType: 2"}, {"prefixes", "ResourcePatternType: 4"},
		{"denials", "PermissionType: 2"}, {"an operation", "Operation: 4"}, {"another host", "Host: 10.0.0.1"}, {"an unknown resource type", "ResourceType: 0"},
	} {
		s.ask(c[0], "DescribeACLs 3 "+filter(c[1]))
	}
	s.ask("no match", "DeleteACLs 0-3 {Filters: "+filter("ResourceName: @none, ResourcePatternType: 3")+"}")
	s.ask("two filters", "DeleteACLs 3 {Filters: ["+filter("PermissionType: 2")+", "+filter("ResourcePatternType: 4")+"]}")
	s.ask("an unknown operation", "DeleteACLs 3 {Filters: "+filter("Operation: 0")+"}")
	s.ask("the rest", "DeleteACLs 3 {Filters: "+filter("")+"}")
	s.ask("nothing left", "DescribeACLs 3 "+filter(""))
}

func quotaCases(s *session) {
	const user, client, rate = "{Type: user, Name: @u}", "{Type: client-id, Name: @c}", "{Key: producer_byte_rate, Value: 1000}"
	alter := func(what, versions, entity, ops string) {
		s.ask(what, fmt.Sprintf("AlterClientQuotas %s {Entries: {Entity: %s, Ops: %s}}", versions, entity, ops))
	}
	alter("a user", "0,1", user, rate)
	for _, c := range [][3]string{
		{"a user's client", "[" + user + ", " + client + "]", "[{Key: consumer_byte_rate, Value: 2000}, {Key: request_percentage, Value: 12.5}]"},
		{"a user's default client", "[" + user + ", {Type: client-id}]", "{Key: controller_mutation_rate, Value: 3}"},
		{"no entity", "[]", rate}, {"an unknown entity type", "{Type: what, Name: @u}", rate}, {"a type twice", "[" + user + ", " + user + "]", rate},
		{"an empty name", "{Type: user, Name: ''}", rate}, {"an unknown key", user, "{Key: what, Value: 1}"}, {"a key twice", user, "[" + rate + ", " + rate + "]"},
		{"zero", user, "{Key: producer_byte_rate}"}, {"a negative rate", user, "{Key: producer_byte_rate, Value: -1}"},
		{"a fraction of a byte", user, "{Key: producer_byte_rate, Value: 1.5}"}, {"remove what is not set", user, "{Key: consumer_byte_rate, Remove: true}"},
		{"an address", "{Type: ip, Name: 192.0.2.1}", "{Key: connection_creation_rate, Value: 10}"},
		{"an address with a byte rate", "{Type: ip, Name: 192.0.2.1}", rate}, {"a user's connections", user, "{Key: connection_creation_rate, Value: 10}"},
	} {
		alter(c[0], "1", c[1], c[2])
	}
	const named = "{EntityType: user, Match: @u}"
	s.ask("a user, strictly", "DescribeClientQuotas 0,1 {Strict: true, Components: "+named+"}")
	for _, c := range [][2]string{
		{"a user", named}, {"a default client", "[" + named + ", {EntityType: client-id, MatchType: 1}]"}, {"any client", "[" + named + ", {EntityType: client-id, MatchType: 2}]"},
		{"an unknown type", "{EntityType: what, Match: x}"}, {"a type twice", "[" + named + ", " + named + "]"}, {"an exact match of null", "{EntityType: user}"},
		{"an unknown match type", "{EntityType: user, MatchType: 9}"}, {"a user and an address", "[" + named + ", {EntityType: ip, MatchType: 2}]"},
	} {
		s.ask(c[0], "DescribeClientQuotas 1 {Components: "+c[1]+"}")
	}
	alter("remove", "1", user, "{Key: producer_byte_rate, Remove: true}")
	s.ask("a removed quota", "DescribeClientQuotas 1 {Strict: true, Components: "+named+"}")
}

func userCases(s *session) {
	credential := func(fields string) string {
		return "{Name: @u, Mechanism: 1, Iterations: 4096, Salt: 0123456789abcdef, SaltedPassword: " + strings.Repeat("p", 32) + ", " + fields + "}"
	}
	for _, c := range [][2]string{
		{"a user", "Upsertions: " + credential("")},
		{"a second mechanism", "Upsertions: " + credential("Mechanism: 2, Iterations: 8192, SaltedPassword: "+strings.Repeat("p", 64))},
		{"an empty name", "Upsertions: " + credential("Name: ''")}, {"an unknown mechanism", "Upsertions: " + credential("Mechanism: 9")},
		{"too few iterations", "Upsertions: " + credential("Iterations: 4095")}, {"too many iterations", "Upsertions: " + credential("Iterations: 16385")},
		{"a user twice", "Upsertions: [" + credential("") + ", " + credential("") + "]"},
		{"set and delete", "Upsertions: " + credential("") + ", Deletions: {Name: @u, Mechanism: 1}"},
		{"a password of the wrong length", "Upsertions: " + credential("Name: @short, SaltedPassword: p")},
		{"delete an unknown user", "Deletions: {Name: @none, Mechanism: 1}"}, {"delete an unknown mechanism", "Deletions: {Name: @u, Mechanism: 9}"},
	} {
		s.ask(c[0], "AlterUserSCRAMCredentials 0 {"+c[1]+"}")
	}
	s.ask("known and unknown users", "DescribeUserSCRAMCredentials 0 {Users: [{Name: @u}, {Name: @none}]}")
	s.ask("a user twice", "DescribeUserSCRAMCredentials 0 {Users: [{Name: @u}, {Name: @u}]}")
	s.ask("delete one mechanism", "AlterUserSCRAMCredentials 0 {Deletions: {Name: @u, Mechanism: 1}}")
	s.ask("what is left", "DescribeUserSCRAMCredentials 0 {Users: {Name: @u}}")

	for _, request := range []string{"SASLHandshake 0 {Mechanism: GSSAPI}", "SASLHandshake 1 {Mechanism: GSSAPI}", "SASLAuthenticate 0 {}", "SASLAuthenticate 2 {}"} {
		s.ask("without a login", request)
		s.disconnect()
	}
}
