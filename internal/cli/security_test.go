package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
)

// securedCases are commandCases for raftsman dev --secure, with its administrator's profile.
var securedCases = []commandCase{
	{path: "user create", json: "alice --password-stdin -o json", input: "secret\n", fails: "alice --password-stdin"},
	{path: "user set-password", json: "alice --password-stdin -o json", input: "other\n", fails: "bob --password-stdin"},
	{path: "user list", json: "-o json", fails: "alice"},
	{path: "user delete", json: "alice --yes -o json", fails: "alice --yes"},
	{path: "acl create", json: "--allow User:alice --topic orders --operation read -o json", fails: "--allow alice --topic orders --operation read"},
	{path: "acl list", json: "--topic orders -o json", fails: "--operation reed"},
	{path: "acl delete", json: "--principal User:alice --yes -o json", fails: "--principal User:alice"},
	{path: "quota set", json: "--user alice --producer-byte-rate 1MiB -o json", fails: "--user alice --producer-byte-rate 0"},
	{path: "quota list", json: "-o json", fails: "--brokers {dead}"},
	{path: "security status", json: "-o json", fails: "--profile-file {out}/none.yaml"},
	{path: "security check-token", json: "-o json", input: "opaque\n", code: exitcode.Refused, fails: "token.jwt"},
	{path: "security join-token", json: "-o json", fails: "--ttl 0s"},
	{path: "security certificate", json: "bob --dir {out}/bob -o json", fails: "edge --gateway --dir {out}/edge"},
	{path: "security client-settings", json: "--dir {out}/admin -o json", fails: "-o table"},
	{path: "security create-secret", why: "it only writes files", fails: "{out}"},
	{path: "security ca", why: "it prints PEM", fails: "--http {dead}"},
	{path: "security rotate-ca", json: "-o json", fails: "--timeout 1s"},
	{path: "security retire-ca", json: "--yes -o json", fails: "--timeout 1s --yes"},
	{path: "backup keygen", json: "{out}/new.key -o json", fails: "{out}/new.key"},
	{path: "backup restore-security", json: "{out}/backup --key-file {out}/key --data-dir {out}/data -o json", fails: "{out}/backup --key-file {out}/key --data-dir {out}"},
}

// startSecured runs raftsman dev --secure with one node, and makes its profile that of all commands.
func startSecured(t *testing.T, flags ...string) {
	t.Helper()
	clitest.ClearEnv(t)
	dataDir := t.TempDir()
	port := func() string { return strings.TrimPrefix(clitest.DeadAddr(t), "127.0.0.1:") }
	ready, out := io.Pipe()
	root := newRoot()
	root.SetOut(out)
	root.SetArgs(append([]string{"dev", "--secure", "--nodes", "1", "--log-level", "error", "--data-dir", dataDir, "--kafka-port", port(), "--http-port", port(), "--etcd-port", port()}, flags...))
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		err := root.ExecuteContext(ctx)
		out.CloseWithError(fmt.Errorf("raftsman dev has ended: %v", err))
		ended <- err
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	if _, err := bufio.NewReader(ready).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	t.Setenv("RAFTSMAN_PROFILE_FILE", filepath.Join(dataDir, "client", "profile.yaml"))
}

// TestSecuredCommands is TestCommands for the commands of a secured cluster.
func TestSecuredCommands(t *testing.T) {
	startSecured(t)
	places := map[string]string{"{out}": t.TempDir(), "{dead}": clitest.DeadAddr(t)}
	for _, line := range []string{"backup keygen {out}/key", "backup create {out}/backup --key-file {out}/key --security --no-groups"} {
		if _, errs, code := new(commandCase).typed(t, places, line); code != 0 {
			t.Fatalf("%s: %s", line, errs)
		}
	}
	for _, tc := range securedCases {
		t.Run(tc.path, func(t *testing.T) {
			golden(t, filepath.Join("cli", strings.ReplaceAll(tc.path, " ", "-")), tc.try(t, places))
		})
	}
}

func TestAccessFromTheCommandLine(t *testing.T) {
	startSecured(t)
	places := map[string]string{"{out}": t.TempDir()}
	expect := func(code int, input, line, want string) {
		t.Helper()
		out, errs, got := (&commandCase{input: input}).typed(t, places, line)
		if got != code || !strings.Contains(strings.Join(strings.Fields(out+errs), " "), want) {
			t.Errorf("%s: exit code %d, want %d and %q in:\n%s%s", line, got, code, want, out, errs)
		}
	}
	const asAlice, asBob = " --profile-file {out}/alice/profile.yaml", " --profile-file {out}/bob/profile.yaml"
	expect(0, "", "topic create orders", "created orders")

	// A byte order mark and a line end are not part of a password.
	expect(0, "\ufeffp@ss \"wörd\"\r\n", "user create alice --password-stdin --client-dir {out}/alice", "created user alice")
	expect(exitcode.Refused, "a\n", "produce orders"+asAlice, "It needs write on the topic")
	expect(0, "", "acl create --allow User:alice --topic ord --prefixed --group billing --operation read,write", "allow User:alice * write topic ord prefixed")
	expect(0, "a\n", "produce orders"+asAlice, "1 record")
	expect(0, "", "consume orders --group billing --max 1"+asAlice, "a")
	expect(exitcode.Refused, "", "topic delete --yes orders"+asAlice, "It needs delete on the topic")
	expect(exitcode.Refused, "", "consume orders --group other"+asAlice, "with --group on the group")
	expect(exitcode.Refused, "", "group describe other"+asAlice, `describe group "other": GROUP_AUTHORIZATION_FAILED`)
	expect(exitcode.Refused, "", "user list"+asAlice, "It needs describe on the cluster")
	expect(exitcode.Refused, "", "quota list"+asAlice, "It needs describe-configs on the cluster")
	expect(0, "", "topic describe orders"+asAlice, "settings hidden")

	// A backup does not pass for complete if ACLs hide something.
	expect(exitcode.Failed, "", "backup create {out}/backup"+asAlice, "ACLs hide some topics")
	expect(exitcode.Refused, "", "backup create {out}/backup orders"+asAlice, "describe-configs on the topics")
	expect(0, "", "user create saver --client-dir {out}/saver", "created")
	const asSaver = " --profile-file {out}/saver/profile.yaml"
	expect(0, "", "acl create --allow User:saver --topic * --operation read,describe-configs", "allow")
	expect(exitcode.Failed, "", "backup create {out}/backup"+asSaver, "ACLs hide some groups")
	expect(0, "", "backup create {out}/backup orders"+asSaver, "only the topics and groups that this user may describe")
	expect(0, "", "acl create --allow User:saver --group * --operation describe", "allow")
	expect(0, "", "backup create {out}/backup"+asSaver, "complete 1 1 1")
	expect(0, "", "topic create secrets", "created")
	expect(0, "", "acl create --deny User:saver --topic secrets --operation all", "deny")
	expect(exitcode.Failed, "", "backup create {out}/backup"+asSaver, "a deny ACL hides a topic")
	expect(0, "", "backup create {out}/backup *"+asSaver, "complete 1 1 1")
	expect(0, "", "acl delete --yes --topic secrets", "deny")
	expect(0, "", "topic delete --yes secrets", "deleted")
	expect(0, "", "acl create --deny User:saver --group billing --operation all", "deny")
	expect(exitcode.Failed, "", "backup create {out}/backup"+asSaver, "a deny ACL hides a group")
	expect(0, "", "backup create {out}/backup *"+asSaver, "complete 1 1 0")
	expect(0, "", "acl delete --yes --deny User:saver", "deny")

	expect(exitcode.Refused, "", "node list"+asAlice, "User:alice lacks the permission describe on the cluster")
	expect(exitcode.Refused, "", "acl create --allow User:alice --cluster --operation all"+asAlice, "lacks the permission alter")
	expect(0, "", "acl create --deny User:* --topic orders --operation write --host 127.0.0.0/8", "deny")
	expect(exitcode.Refused, "a\n", "produce orders"+asAlice, "AUTHORIZATION_FAILED")
	expect(0, "", "acl list --topic orders --matching --operation write", "topic ord prefixed deny")

	expect(0, "", "security certificate bob --dir {out}/bob", "CN=bob")
	expect(0, "", "acl create --allow User:CN=bob --cluster --operation describe", "allow")
	expect(0, "", "cluster health"+asBob, "healthy")

	foreign := enroll.Dir(t.TempDir())
	if ca, err := pki.NewAuthority("other", time.Now()); err != nil {
		t.Fatal(err)
	} else if err := errors.Join(foreign.IssueLocally(ca, 1, nil), os.Rename(foreign.KeyPair(), filepath.Join(places["{out}"], "bob", "cert.pem"))); err != nil {
		t.Fatal(err)
	}
	expect(exitcode.Failed, "", "topic list"+asBob, "may have refused the client certificate")

	for line, want := range map[string]string{
		"acl delete":                                                         "--all",
		"acl delete --all --topic orders":                                    "--all",
		"acl delete --topic=":                                                "is empty",
		"acl create --allow User:a --topic t":                                "--operation",
		"user create carol":                                                  "--password-stdin",
		"user create carol --password-stdin":                                 "empty",
		"user create * --client-dir {out}/all":                               "reserved",
		"user delete admin":                                                  "own user",
		"user create carol --client-dir {out}/alice":                         "another user",
		"acl create --deny User:a --topic t* --operation read":               "--prefixed",
		"acl create --deny User:a --group g --operation write":               "does not apply",
		"acl create --deny User:a --topic t --operation read --host db.corp": "not resolved",
		"quota set --producer-byte-rate 1":                                   "entity is empty",
		"quota set --user a --ip 10.0.0.1 --producer-byte-rate 1":            "combined",
		"quota set --user a --producer-byte-rate 1,5MB":                      "not a number",
	} {
		expect(exitcode.Usage, "", line, want)
	}
	expect(0, "", "quota set --default-user --client-id etl --producer-byte-rate 10MiB --consumer-byte-rate 1000", "<default> etl - producer_byte_rate 10485760")
	expect(0, "", "quota set --default-user --client-id etl --producer-byte-rate none -o json", `"limits": { "consumer_byte_rate": 1000 }`)

	// A profile that would lose the cluster can't retire the CA that it depends on.
	moved := filepath.Join(places["{out}"], "moved")
	if err := os.Rename(filepath.Join(places["{out}"], "saver"), moved); err != nil {
		t.Fatal(err)
	}
	expect(0, "", "security client-settings --dir {out}/moved --profile-file {out}/moved/profile.yaml", "wrote")
	if text, err := os.ReadFile(filepath.Join(moved, "librdkafka.conf")); err != nil || !strings.Contains(string(text), filepath.Join(moved, "ca.pem")) {
		t.Errorf("the moved settings: %s, %v", text, err)
	}

	expect(0, "", "user create ops --client-dir {out}/ops", "only one broker")
	expect(0, "", "security rotate-ca", "previous CA is still trusted")
	expect(0, "", "acl create --allow User:ops --cluster --operation describe", "allow")
	expect(exitcode.Failed, "", "security retire-ca --yes --profile-file {out}/ops/profile.yaml", "lacks the new CA")

	t.Setenv("RAFTSMAN_USER", "alice")
	t.Setenv("RAFTSMAN_PASSWORD", "p@ss \"wörd\"")
	expect(0, "", "topic list", "orders")
	t.Setenv("RAFTSMAN_PASSWORD", "wrong")
	expect(exitcode.Refused, "", "topic list", "check the user and the password")
	expect(exitcode.Refused, "", "node list", "invalid user name or password")

	t.Setenv("RAFTSMAN_USER", "")
	t.Setenv("RAFTSMAN_PASSWORD", "")
	p, err := profile.Read(os.Getenv("RAFTSMAN_PROFILE_FILE"))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("RAFTSMAN_PROFILE_FILE", "")
	expect(exitcode.Failed, "", "topic list --brokers "+p.Brokers[0], "--profile-file")
	expect(exitcode.Refused, "", "cluster status --http "+p.HTTP[0], "--profile-file")
	expect(0, "", "healthcheck --http "+p.HTTP[0], "ready")
	for settings, cause := range map[string]string{"password: x\nca: " + p.CA: "has no user", "user: a\npassword: x": "has no ca"} {
		file := saved(t, "brokers: "+p.Brokers[0]+"\nhttp: "+p.HTTP[0]+"\n"+settings)
		expect(exitcode.Failed, "", "topic list --profile-file "+file, file+" "+cause)
		expect(exitcode.Refused, "", "node list --profile-file "+file, file+" "+cause)
	}
}
