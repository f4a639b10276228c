//go:build system

package system

// A verdict has the meaning of an input, or a part of its refusal.
type verdict struct{ meaning, cause string }

func means(meaning string) verdict    { return verdict{meaning: meaning} }
func refusedFor(cause string) verdict { return verdict{cause: cause} }

// A placeRow means an offset of the topic that fillClock makes.
type placeRow struct {
	from, text string
	api        bool // the HTTP API has this form: it takes only RFC 3339 and plain offsets
	want       verdict
}

var placeRows = []placeRow{
	{"time", "2026-01-05 7:30", false, means("23")},
	{"time", "2026-01-05 07:30", false, means("23")},
	{"time", " 2026-01-05T07:30:00 ", false, means("23")},
	{"time", "2026-01-05", false, means("15")},
	{"time", "2026-01-05 07:30 UTC", false, means("32")},
	{"time", "2026-01-05 07:30:00 +09:00", false, means("23")},
	{"time", "Mon, 5 Jan 2026 07:30:00 GMT", false, means("32")},
	{"time", "2026-01-05T07:30:00Z", true, means("32")},
	{"time", "2026-01-05T07:30:00+09:00", true, means("23")},
	{"time", "2026-01-05T07:00:00.001-05:00", true, means("37")},
	{"time", "2001-01-01T00:00:00Z", true, means("5")},
	{"time", "2200-01-01T00:00:00Z", true, means("72")},
	{"time", "1767596400000", false, means("31")},
	{"time", "-5m", false, means("72")},
	{"time", "-1000w", false, means("5")},
	{"time", "-0", false, means("72")},
	{"time", "202701050730", true, refusedFor("milliseconds since 1970")},
	{"time", "5m", true, refusedFor("write -5m")},
	{"time", "-5", true, refusedFor("needs a unit")},
	{"time", "1730", true, refusedFor("milliseconds since 1970")},
	{"time", "20260105", true, refusedFor("milliseconds since 1970")},
	{"time", "1767596400", true, refusedFor("looks like seconds")},
	{"time", "07:30", true, refusedFor("has no date")},
	{"time", "2027-02-30", true, refusedFor("no day 2027-02-30")},
	{"time", "2027-02-30T00:00:00Z", true, refusedFor("no day 2027-02-30")},
	{"time", "2026-01-05 25:00", true, refusedFor("24 hours")},
	{"time", "2026-01-05 07:30 CST", true, refusedFor("as an offset")},
	{"time", "01/05/2026", true, refusedFor("must be a time")},
	{"time", "yesterday", true, refusedFor("must be a time")},
	{"time", "1969-12-31T23:59:59.999Z", true, refusedFor("before 1970")},
	{"offset", "42", true, means("42")},
	{"offset", "2", true, means("5")},
	{"offset", "4200", true, means("72")},
	{"offset", " 42 ", false, means("42")},
	{"offset", "-10", false, means("62")},
	{"offset", "-0", false, means("72")},
	{"offset", "1767596400000", true, refusedFor("looks like milliseconds")},
	{"offset", "4,200", true, refusedFor("without separators")},
	{"offset", "+10", true, refusedFor("without the +")},
	{"offset", "1.5", true, refusedFor("it must be")},
	{"offset", "99999999999999999999", true, refusedFor("it must be")},
}

const notes = `{"key":"order-1","value":"{\"city\": \"M\\u00fcnchen\", \"total\": 12}","headers":{"source":"shop"}}
{"key":"order-22","value":"plain /api/v1 Text","headers":{"source":"import","trace":""}}
{"key_base64":"/wEC","value":"evil\u202etxt"}`

// A filterRow means offsets of the notes.
type filterRow struct {
	part, text string
	want       verdict
}

var filterRows = []filterRow{
	{"key", "order", means("0 1")},
	{"key", `/^order-\d$/`, means("0")},
	{"key", "0xff01", means("2")},
	{"key", "/(/", refusedFor("missing closing )")},
	{"value", `"total":12`, means("0")},
	{"value", "München", means("0")},
	{"value", "/api/v1", means("1")},
	{"value", "<U+202E>", means("2")},
	{"value", "/(?i)text/", means("1")},
	{"value", "/text/i", refusedFor("/(?i)text/")},
	{"header", "source", means("0 1")},
	{"header", "source=shop", means("0")},
	{"header", "trace=/^$/", means("1")},
	{"header", "source=import && trace", means("1")},
	{"header", "source=/o/&&source=/h/", means("0")},
	{"header", `source="shop"`, means("0")},
	{"header", `source="a && b=c"`, means("")},
	{"header", "source=import,trace=x", refusedFor("join conditions")},
	{"header", "source=import trace=x", refusedFor("join conditions")},
	{"header", "source= shop", refusedFor("remove the space")},
	{"header", "source=sh*", refusedFor("no wildcard")},
	{"header", "=shop", refusedFor("NAME=VALUE")},
	{"header", "source = shop", refusedFor("without spaces")},
	{"header", "source: shop", refusedFor("NAME=VALUE")},
	{"header", "source!=shop", refusedFor("only operator")},
	{"header", "/sour.e/", refusedFor("only the value")},
}

// The other rows mean the lines that they add to an export.

type aclRow struct {
	principal, operation, kind, name string
	prefixed                         bool
	host                             string
	want                             verdict
}

// No topic here has a space or a comma. In a flag those separate the items of a list, and the others refuse them.
var aclRows = []aclRow{
	{"User:carol", "read", "topic", "secret.", true, "", means("deny: User:carol, topic: secret., prefixed: true, operation: [read]")},
	{"User:*", "Write", "topic", "*", false, "10.1.0.0/16", means("deny: User:*, topic: '*', host: 10.1.0.0/16, operation: [write]")},
	{"User:CN=carol,O=shop", "all", "group", "my group", false, "", means("deny: User:CN=carol,O=shop, group: my group, operation: [all]")},
	{"User:carol", "DESCRIBE_CONFIGS", "cluster", "", false, "", means("deny: User:carol, cluster: true, operation: [describe-configs]")},
	{"User:carol", "read", "topic", "secret.*", false, "", refusedFor("no wildcard")},
	{"User:carol", "read", "topic", "secret.*", true, "", refusedFor("no wildcard")},
	{"User:carol", "read", "topic", "*", true, "", refusedFor("no wildcard")},
	{"User:carol", "read", "group", "billing-*", false, "", refusedFor("no wildcard")},
	{"User:carol", "write", "transactional-id", " billing", false, "", refusedFor("remove the space")},
	{"User:carol", "read", "group", "billing ", false, "", refusedFor("remove the space")},
	{"User:carol", "read", "topic", "secret/a", false, "", refusedFor("only letters")},
	{"User:carol", "read", "topic", "secret.+", false, "", refusedFor("only letters")},
	{"User:carol", "read", "group", "bill\u200bing", false, "", refusedFor("invisible")},
	{"User:carol", "read", "group", "a,b", false, "", refusedFor("like a list")},
	{"User:carol", "read", "group", "app-?", false, "", refusedFor("patterns are not")},
	{"User:carol", "write", "transactional-id", `"billing"`, true, "", refusedFor("remove the quotes")},
	{"User:carol,dave", "read", "topic", "secret", false, "", refusedFor("like a list")},
	{"User:'carol'", "read", "topic", "secret", false, "", refusedFor("remove the quotes")},
	{"User:CN=carol, O=shop", "read", "topic", "secret", false, "", refusedFor("one subject")},
	{"user:carol", "read", "topic", "secret", false, "", refusedFor("User:NAME")},
	{"carol", "read", "topic", "secret", false, "", refusedFor("User:NAME")},
	{"User:", "read", "topic", "secret", false, "", refusedFor("User:NAME")},
	{"User:carol ", "read", "topic", "secret", false, "", refusedFor("remove the space")},
	{"User: carol", "read", "topic", "secret", false, "", refusedFor("remove the space")},
	{"User:User:carol", "read", "topic", "secret", false, "", refusedFor("principal's type")},
	{"User:car*", "read", "topic", "secret", false, "", refusedFor("no wildcard")},
	{"User:carol, User:dave", "read", "topic", "secret", false, "", refusedFor("several principals")},
	{"Group:interns", "read", "topic", "secret", false, "", refusedFor("--oauth-groups-claim")},
	{"User:carol", "write", "group", "billing", false, "", refusedFor("does not apply")},
	{"User:carol", "reed", "topic", "secret", false, "", refusedFor("unknown operation")},
	{"User:carol", "read", "topic", "secret", false, "db.corp", refusedFor("not resolved")},
	{"User:carol", "read", "topic", "secret", false, "10.1.*", refusedFor("CIDR range")},
	{"User:carol", "read", "topic", "secret", false, "10.1.0.0/33", refusedFor("CIDR range")},
}

type quotaRow struct {
	part, name, limit, value string
	want                     verdict
}

var quotaRows = []quotaRow{
	{"user", "User:alice", "producer-byte-rate", "10MiB", means("user: alice, producer-byte-rate: 10MiB")},
	{"user", "<default>", "request-percentage", "12.5", means("user: <default>, request-percentage: 12.5")},
	{"client-id", "etl job", "consumer-byte-rate", "1 MB/s", means("client-id: etl job, consumer-byte-rate: 1MB")},
	{"ip", "10.0.0.1", "connection-creation-rate", "5", means("ip: 10.0.0.1, connection-creation-rate: 5")},
	{"user", "CN=alice,O=shop", "producer-byte-rate", "1KiB", means("user: CN=alice,O=shop, producer-byte-rate: 1KiB")},
	{"user", "alice,bob", "producer-byte-rate", "1", refusedFor("like a list")},
	{"user", `"alice"`, "producer-byte-rate", "1", refusedFor("remove the quotes")},
	{"client-id", "etl-?", "producer-byte-rate", "1", refusedFor("patterns are not")},
	{"user", "*", "producer-byte-rate", "1", refusedFor("<default>")},
	{"user", "user:alice", "producer-byte-rate", "1", refusedFor("principal's type")},
	{"user", "Group:interns", "producer-byte-rate", "1", refusedFor("is a group")},
	{"user", "alice ", "producer-byte-rate", "1", refusedFor("remove the space")},
	{"client-id", "etl-*", "producer-byte-rate", "1", refusedFor("<default>")},
	{"ip", "10.0.0.0/8", "connection-creation-rate", "1", refusedFor("not an IP address")},
	{"ip", "10.0.0.1", "producer-byte-rate", "1", refusedFor("unknown quota")},
	{"user", "alice", "producer-byte-rate", "0", refusedFor("greater than 0")},
	{"user", "alice", "producer-byte-rate", "1,5MB", refusedFor("not a number")},
}

type textRow struct {
	text string
	want verdict
}

var userRows = []textRow{
	{"dave", means("name: dave")},
	{"User:dave", means("name: dave")},
	{"zoë@example.com", means("name: zoë@example.com")},
	{"user:dave", refusedFor("principal's type")},
	{"User:User:dave", refusedFor("principal's type")},
	{"Group:interns", refusedFor("is a group")},
	{"dave ", refusedFor("remove the space")},
	{"da\u00a0ve", refusedFor("unusual space")},
	{"dave,erin", refusedFor("like a list")},
	{"dave*", refusedFor("no wildcard")},
	{"*", refusedFor("reserved")},
	{"ANONYMOUS", refusedFor("reserved")},
	{"<default>", refusedFor("reserved")},
}

var deadLetterRows = []textRow{
	{"dlq.good", means("name: workers, config:, errors.deadletterqueue.topic.name: dlq.good")},
	{"letters", refusedFor(`must begin with "dlq."`)},
	{"dlq.missing", refusedFor("does not exist")},
	{"dlq.closed", refusedFor("does not accept dead letters")},
	{"dlq.compacted", refusedFor("is compacted")},
	{"dlq.a b", refusedFor("only letters")},
	{"__consumer_offsets", refusedFor("must not start with '__'")},
}
