package profile_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/client/profile"
)

const awkward = `*a"b\c'd $e #é😀`

func writeDir(t *testing.T) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), `it's $HOME`)
	p := profile.Profile{
		Brokers: []string{"a:1", "b:2"}, User: "alice", Password: awkward, CA: filepath.Join(dir, profile.CAFile),
		EtcdEndpoints: []string{"https://a:3"}, EtcdCert: filepath.Join(dir, profile.EtcdCertFile),
	}
	if err := p.WriteDir(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestQuoting(t *testing.T) {
	dir := writeDir(t)
	has := func(name, line string) {
		t.Helper()
		if text, err := os.ReadFile(filepath.Join(dir, name)); !strings.Contains("\n"+string(text), "\n"+line+"\n") {
			t.Errorf("%s lacks %s: %v\n%s", name, line, err, text)
		}
	}
	has("librdkafka.conf", "security.protocol=SASL_SSL")
	has("librdkafka.conf", "sasl.mechanism=SCRAM-SHA-512")
	has("librdkafka.conf", "sasl.password="+awkward)
	// Java unescapes twice: the properties file, and then the JAAS string.
	has("java.properties", `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required `+
		`username="alice" password="*a\u005c"b\u005c\u005cc'd $e #\u00e9\ud83d\ude00";`)

	got, err := exec.Command("sh", "-c", `. "$1" && printenv ETCDCTL_CERT`, "sh", filepath.Join(dir, "etcdctl.env")).Output()
	if err != nil || string(got) != filepath.Join(dir, profile.EtcdCertFile)+"\n" {
		t.Errorf("the shell reads %q, %v", got, err)
	}
	if (profile.Profile{User: "alice", Password: "a\nsecurity.protocol=PLAINTEXT"}).WriteDir(dir) == nil {
		t.Error("a password with a line break is written")
	}
}

func TestADirectoryCanBeMovedAndRemoved(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "moved")
	if err := os.Rename(writeDir(t), dir); err != nil {
		t.Fatal(err)
	}
	if p, err := profile.Read(filepath.Join(dir, profile.FileName)); err != nil || p.Password != awkward || p.CA != filepath.Join(dir, profile.CAFile) {
		t.Errorf("got %+v, %v", p, err)
	}
	if err := profile.RemoveDir(dir); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("left %v, %v", left, err)
	}
}
