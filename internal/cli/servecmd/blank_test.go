package servecmd

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
)

func variableOf(name string) string {
	return "RAFTSMAN_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

func wantText(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %v, want %q", got, want)
	}
}

func TestBlankSecuritySettingIsRefused(t *testing.T) {
	for _, name := range strings.Fields("secure tls-cert tls-key tls-ca join-token join-token-file join-secret-file cluster-secret-file") {
		t.Run(name, func(t *testing.T) {
			clitest.ClearEnv(t)
			f := func(want, file string, args ...string) {
				t.Helper()
				_, _, err := settingsFor(t, file, append(args, "--discover")...)
				wantText(t, err, want)
			}
			for _, value := range []string{"", "~", "null", `""`, "[]", "\n-"} {
				f("line 1: "+name, name+": "+value)
			}
			f("--"+name, "", "--"+name+"=")
			f("--"+name, name+": true", "--"+name+"=")
			for _, value := range []string{"", "\r"} {
				t.Setenv(variableOf(name), value)
				f(variableOf(name), "")
			}
		})
	}
}

func TestBlankDenyFileIsRefusedWithSecurity(t *testing.T) {
	clitest.ClearEnv(t)
	_, _, err := settingsFor(t, "secure: true\ndeny-file:")
	wantText(t, err, "line 2: deny-file has no value")
}

func TestHarmlessBlankSettingIsAccepted(t *testing.T) {
	clitest.ClearEnv(t)
	f := func(file string) {
		t.Helper()
		if _, _, err := settingsFor(t, file); err != nil {
			t.Error(err)
		}
	}
	f("rack:\ntiered-storage:\ntls-hosts:\ndeny-file:\ncluster-secret-file:")
	t.Setenv("RAFTSMAN_JOIN_TOKEN", "")
	f("secure: true\ntls-cert:")
	f("secure: false\ntls-cert:")
	f("secure:\ntls-cert: a\ntls-key: b\ntls-ca: c")
	f("join-token: t")
}

func TestRefusalOfBlankNamesSecureFalse(t *testing.T) {
	clitest.ClearEnv(t)
	for _, file := range []string{"tls-cert:", "cluster-secret-file:"} {
		_, _, err := settingsFor(t, file, "--discover")
		wantText(t, err, "--secure=false")
	}
}

func TestBlankSettingWarns(t *testing.T) {
	clitest.ClearEnv(t)
	f := func(want string, args ...string) {
		t.Helper()
		n, cmd, stderr := new(nodeFlags), new(cobra.Command), new(strings.Builder)
		n.bind(cmd.Flags())
		n.configFile = os.DevNull
		cmd.SetErr(stderr)
		if err := cmd.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		if _, err := n.load(cmd); err != nil {
			t.Error(err)
		}
		wantText(t, stderr, want)
	}
	for _, mode := range []string{"--join=127.0.0.1:1", "--discover", "--discoverable"} {
		f("cluster-secret-file has no value", mode, "--secure=false", "--cluster-secret-file=")
	}
	for _, name := range strings.Fields("tls-public-cert tls-public-key tls-client-ca audit-log admin-password-file") {
		f(name+" has no value", "--"+name+"=")
	}
	for _, name := range strings.Fields("RAFTSMAN_CONFIG ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_USER") {
		t.Setenv(name, "")
		f(name)
	}
}

func TestGatewayRefusesBlankSecuritySetting(t *testing.T) {
	for _, name := range strings.Fields("tls-cert tls-key tls-ca gateway-secret-file") {
		t.Run(name, func(t *testing.T) {
			clitest.ClearEnv(t)
			f := func(want string, args ...string) {
				t.Helper()
				cmd, stderr := NewGateway(), new(strings.Builder)
				cmd.SilenceUsage = true
				cmd.SetErr(stderr)
				cmd.SetArgs(append(args, "--etcd-cacert=", "--nodes=no-port")) // it never starts
				wantText(t, cmd.ExecuteContext(t.Context()), want)
				wantText(t, stderr, "etcd-cacert has no value, so it is ignored")
			}
			f(name+" has no value", "--"+name+"=")
			t.Setenv(variableOf(name), "")
			f(variableOf(name))
			f("use HOST:PORT", "--gateway-secret-file=f")
			f("use HOST:PORT", "--tls-cert=f")
		})
	}
}

func TestDevRefusesBlankSecure(t *testing.T) {
	clitest.ClearEnv(t)
	for text, want := range map[string]string{"secure:": "secure has no value", "tls-cert:": "<nil>"} {
		var d devFlags
		d.bind(new(cobra.Command))
		d.node.configFile = filepath.Join(t.TempDir(), "dev.yaml")
		if err := os.WriteFile(d.node.configFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := d.load(io.Discard)
		wantText(t, err, want)
	}
}
