package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// mirrorCases are commandCases that need a source, at {source}.
var mirrorCases = []commandCase{
	{path: "mirror status", json: "-o json", fails: "none"},
	{path: "mirror create", json: "old --from {source} --credentials admin --topics orders,pay* -o json", fails: "old --from SSL://kafka:9093"},
	{path: "mirror set", json: "old --rate 10MiB -o json", fails: "old"},
	{path: "mirror pause", json: "old -o json", fails: "none"},
	{path: "mirror resume", json: "old -o json", fails: "a/b"},
	{path: "mirror recopy", json: "old --discard -o json", fails: "old"},
	{path: "mirror promote", json: "old --force -o json", fails: "old --topics="},
	{path: "mirror delete", json: "old --yes -o json", fails: "old"},
}

// TestCommandsOfMirrors copies from a secured cluster.
func TestCommandsOfMirrors(t *testing.T) {
	startSecured(t)
	atSource, credentials := " --profile-file "+os.Getenv("RAFTSMAN_PROFILE_FILE"), t.TempDir()
	places := map[string]string{"{out}": credentials, "{dead}": clitest.DeadAddr(t)}
	const password = "correct-horse-battery"
	expect := func(code int, line string, wants ...string) {
		t.Helper()
		out, errs, got := (&commandCase{input: password + "\n"}).typed(t, places, line)
		for _, want := range append(wants, "") {
			if got != code || !strings.Contains(strings.Join(strings.Fields(out+errs), " "), want) || strings.Contains(out+errs, password) {
				t.Errorf("%s: exit code %d, want %d, no password and %q in:\n%s%s", line, got, code, want, out, errs)
				return
			}
		}
	}
	awaitStatus := func(flags, want string) {
		t.Helper()
		testwait.True(t, want, func() bool {
			out, _, _ := typed(t.Context(), "mirror status old"+flags)
			return strings.Contains(strings.Join(strings.Fields(out), " "), want)
		})
	}
	try := func(cases []commandCase) {
		for _, tc := range cases {
			golden(t, filepath.Join("cli", strings.ReplaceAll(tc.path, " ", "-")), tc.try(t, places))
		}
	}
	for _, line := range []string{
		"topic create orders -p 2", "topic create payments", "topic create taken", "topic create a.b", "produce orders",
		"topic create table --config cleanup.policy=compact --config delete.retention.ms=1000",
		"user create admin2 --password-stdin", "user create viewer --client-dir {out}/viewer --password-stdin",
		"acl create --allow User:viewer --cluster --topic shown --operation describe", "user create guest --password-stdin",
		"acl create --allow User:admin2 --topic * --group * --cluster --operation all",
		"acl create --allow User:guest --topic orders --operation describe,describe-configs",
		"quota set --user guest --producer-byte-rate 1MiB",
	} {
		expect(0, line)
	}
	places["{source}"] = writeCredentials(t, credentials, "admin", "admin2", password)
	writeCredentials(t, credentials, "guest", "guest", password)
	writeCredentials(t, credentials, "wrong", "guest", password+"!")

	clitest.ClearEnv(t)
	target := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.MirrorCredentialsDir, cfg.DrainTimeout = credentials, -1 }).Member(1).Node
	t.Setenv("RAFTSMAN_HTTP", target.HTTPAddr())
	expect(0, "topic create taken")
	expect(0, "topic create a_b")

	const create = "mirror create old --from {source} --credentials "
	expect(exitcode.Refused, "mirror create old --from {dead}", "was not created")
	expect(exitcode.Refused, "mirror create old --from "+target.KafkaAddr(), "was not created", "this cluster")
	expect(exitcode.Refused, create+"wrong", "was not created", "SASL")
	expect(exitcode.Refused, create+"missing", "was not created", "missing.yaml")
	expect(exitcode.Usage, "mirror create old --from user:"+password+"@kafka:9092")
	expect(exitcode.Refused, create+"guest --dry-run", "orders: the mirror's user may not read it", "disk needed unknown")
	expect(exitcode.Refused, create+"admin --dry-run --topics *,typo", "3 topics, 4 partitions", "taken: a topic with this name exists",
		"collides with that of topic a_b", "typo: no topic", "table: delete.retention.ms is 1000", "guest, viewer: this SCRAM user", "add --acls", "quotas are not copied")
	expect(0, create+"admin --dry-run --exclude taken,a.*,table", "2 topics, 3 partitions")
	expect(exitcode.Usage, create+"admin --exclude [", "--exclude")
	expect(0, create+"admin --dry-run --topics payments", "disk needed 0")
	expect(exitcode.Refused, create+"admin --dry-run --topics payments --config remote.storage.enable=true", "cannot be tiered")
	expect(0, create+"admin --dry-run --topics payments --acls", "is copied for each mirrored topic only", "this cluster is not secured")
	expect(0, "mirror status", "no mirrors")

	try(mirrorCases[:5])
	awaitStatus("", "partitions 3 copying progress 100%, 1 offset copied lag 0")
	awaitStatus("", "failover loses what is left out (3 topics, 4 users,")
	expect(0, "mirror update old --exclude tmp-*")
	awaitStatus("", "excluded tmp-*")
	expect(0, "mirror update old --exclude=")
	awaitStatus("", "pay* partitions")
	expect(0, "mirror pause old")
	awaitStatus("", "groups unknown")
	awaitStatus("", "partitions 3 paused")
	expect(0, "mirror resume old")
	awaitStatus("", "partitions 3 copying")
	try(mirrorCases[5:6])
	expect(0, "mirror status old --partitions", "payments 0 1 copying")
	expect(exitcode.Refused, create+"admin", "choose another name")
	expect(exitcode.Refused, "mirror delete old")
	expect(exitcode.Refused, "mirror recopy old --topic orders --partition 0 --discard", "orders/0 refused: it has not halted")
	expect(exitcode.Usage, "mirror recopy old --partition 0 --discard", "needs a topic")
	expect(exitcode.Refused, "mirror promote old --topics typo", "matches no topic")
	expect(exitcode.Unfinished, "mirror promote old --topics orders --timeout 1ms", "the promotion continues")
	expect(0, "mirror promote old --topics orders --timeout 3m", "producers may now be restarted", "waiting: ", "1 topic promoted, 2 partitions writable")
	expect(0, "produce orders")
	expect(0, "produce orders"+atSource)
	awaitStatus("", "late 1 offset")
	expect(exitcode.Degraded, "mirror status")
	expect(0, "debug bundle --file {out}/bundle.tar.gz", "cluster/mirrors.json")
	expect(0, "mirror promote old --force --timeout 3m", "last known lag 1", "aborted transactions 0", "3 partitions writable")
	expect(0, "produce payments")
	try(mirrorCases[6:])
	expect(exitcode.Unfinished, "mirror status --http {dead}")

	// In the other direction, the secured cluster hides topics from a user who may not describe them.
	const asViewer = " --profile-file {out}/viewer/profile.yaml"
	expect(0, "topic create shown")
	expect(0, "topic create secret")
	expect(0, "mirror create old --topics shown,secret --from "+target.KafkaAddr()+atSource)
	awaitStatus(atSource, "partitions 2 copying")
	expect(0, "mirror status"+asViewer, "topics 1, matching shown,(hidden)")
	expect(0, "mirror status old"+asViewer, "topics 1, matching shown,(hidden)")
	expect(exitcode.Refused, "mirror promote old --force"+asViewer, "alter")
}

// writeCredentials writes a login for the cluster of startSecured, and returns that cluster's address.
func writeCredentials(t *testing.T, dir, name, user, password string) string {
	t.Helper()
	p, err := profile.Read(os.Getenv("RAFTSMAN_PROFILE_FILE"))
	if err == nil {
		text := fmt.Appendf(nil, "brokers: %q\nca: %q\nuser: %s\npassword: %s\n", p.Brokers[0], p.CA, user, password)
		err = os.WriteFile(filepath.Join(dir, name+".yaml"), text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p.Brokers[0]
}
