package cli

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// savedForms returns a text as editors save it.
func savedForms(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	bigEndian := []byte(inUTF16(text))
	for i := 0; i < len(bigEndian); i += 2 {
		bigEndian[i], bigEndian[i+1] = bigEndian[i+1], bigEndian[i]
	}
	return map[string]string{"a mark": "\ufeff" + text, "CRLF": crlf, "UTF-16LE and CRLF": inUTF16(crlf), "UTF-16BE": string(bigEndian)}
}

// otherEncodings returns a text in the forms that no mark announces, by the words that a message must have.
func otherEncodings(text string) map[string]string {
	forms := map[string]string{"byte order mark": inUTF16(text)[2:]}
	if strings.Contains(text, "é") {
		forms["UTF-8"] = strings.ReplaceAll(text, "é", "\xe9")
	}
	return forms
}

func TestEveryFileIsReadInEveryForm(t *testing.T) {
	clitest.ClearEnv(t)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	n := startOne(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	places := strings.NewReplacer("{file}", file, "{dir}", dir, "{node}", "-b "+n.KafkaAddr())
	run := func(content string, lines []string) (said string, failed bool) {
		expect.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		for _, line := range lines {
			path, args, _ := strings.Cut(places.Replace(line), " ")
			out, errs, code := (&commandCase{path: path, input: content}).typed(t, nil, args)
			if said += out + errs; code != 0 {
				return said, true
			}
		}
		return said, false
	}
	f := func(text string, lines ...string) {
		t.Helper()
		run(text, lines) // the first run may change the cluster
		want, failed := run(text, lines)
		if failed {
			t.Errorf("%s: %s", lines, want)
			return
		}
		for name, content := range savedForms(text) {
			if got, _ := run(content, lines); got != want {
				t.Errorf("%s, with %s: got\n%s\nwant\n%s", lines, name, got, want)
			}
		}
		for cause, content := range otherEncodings(text) {
			if got, failed := run(content, lines); !failed || !strings.Contains(got, cause) {
				t.Errorf("%s: want a refusal with %q, got\n%s", lines, cause, got)
			}
		}
	}
	ca, err := pki.NewAuthority("default", time.Now())
	expect.NoError(t, err)
	key, request, err := pki.NewRequest()
	expect.NoError(t, err)
	cert, err := ca.Issue(request, pki.Subject{Identity: pki.NodeIdentity(1), Hosts: []string{"localhost"}, Lifetime: time.Hour}, time.Now())
	expect.NoError(t, err)
	backupKey, _, err := backup.NewKeyFile()
	expect.NoError(t, err)
	for name, text := range map[string]string{"ca": ca.Cert, "cert": cert, "key": key, "profile": "user: a\npassword-file: file\nbrokers: b:1\n"} {
		expect.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	f("rack: é\nwal-size-limit: 1GB\n", "config print --config {file}")
	f("topics:\n  - name: applied # é\n    partitions: 2\n", "apply {node} -f {file}")
	f("topics:\n  - name: applied # é\n", "apply {node} -f -")
	f("{\"type\":\"record\",\"name\":\"A\",\n\"doc\":\"é\",\"fields\":[]}\n", "schema register a {file} {node}")
	f("syntax = \"proto3\";\nmessage M {} // é\n", "schema check m - {node}")
	f("brokers: "+n.KafkaAddr()+"\n# é\n", "topic list --profile-file {file}")
	f("brokers: b:1\nuser: é\npassword: x\n", "profile create p --from-file {file}", "profile list", "profile delete --yes p")
	f("bootstrap.servers=b:1\n# é\n", "profile import p {file}", "profile list", "profile delete --yes p")
	f("passwordé\n", "profile create p --from-file {dir}/profile", "profile delete --yes p")
	f("passwordé\n", "profile create p --brokers b:1 --user a --password-stdin", "profile delete --yes p")
	f(backupKey, "backup list {dir}/backups --key-file {file}")

	const check = "config check --data-dir {dir}/data "
	const etcd = check + "--etcd-endpoints https://etcd.invalid:2379 "
	f(ca.Cert, check+"--tls-ca {file} --tls-cert {dir}/cert --tls-key {dir}/key --tls-client-ca {file} --node-id 1")
	f(cert, check+"--tls-ca {dir}/ca --tls-cert {file} --tls-key {dir}/key --node-id 1")
	f(key, check+"--tls-ca {dir}/ca --tls-cert {dir}/cert --tls-key {file} --node-id 1")
	f(cert, etcd+"--etcd-cert {file} --etcd-key {dir}/key")
	f(key, etcd+"--etcd-cert {dir}/cert --etcd-key {file}")
	f(ca.Cert, etcd+"--etcd-cacert {file}")
	f("passwordé\n", etcd+"--etcd-user a --etcd-password-file {file}")
	f("a long passwordé\n", check+"--secure --bootstrap --admin-password-file {file}")
	f(ca.NewToken(time.Now().Add(time.Hour))+"\n", check+"--join localhost:1 --join-token-file {file}")
	f("User:é\n", check+"--secure --bootstrap --deny-file {file}")
	f(ca.Cert, check+"--schema-registry https://registry.invalid --schema-registry-ca {file}")
}

func TestABundleHidesSecretsInEveryForm(t *testing.T) {
	clitest.ClearEnv(t)
	n := startOne(t)
	for name, content := range savedForms("rack: a\njoin-token: s3cret\n") {
		out := filepath.Join(t.TempDir(), "bundle.tar.gz")
		expectLine(t, 0, "", "debug bundle --http "+n.HTTPAddr()+" --config "+saved(t, content)+" --file "+out)
		if got := inBundle(t, out, "config.yaml"); got != "rack: a\njoin-token: ***\n" {
			t.Errorf("with %s: %q", name, got)
		}
	}
}

func inBundle(t *testing.T, bundle, entry string) string {
	file, err := os.Open(bundle)
	expect.NoError(t, err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	expect.NoError(t, err)
	for entries := tar.NewReader(unzipped); ; {
		head, err := entries.Next()
		if err != nil {
			t.Fatalf("no %s: %v", entry, err)
		}
		if filepath.Base(head.Name) == entry {
			text, err := io.ReadAll(entries)
			expect.NoError(t, err)
			return string(text)
		}
	}
}
