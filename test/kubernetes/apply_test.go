//go:build kubernetes

package kubernetes

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestApplication(t *testing.T) {
	r := newRelease(t)
	r.kubectl("create", "secret", "generic", "billing-login", "--from-literal=password=first")
	r.helm("install", releaseName, chart, localValues, "--values=../chart/testdata/apply.yaml")
	r.connect()
	r.checkRegistry()
	before := r.podIDs()
	produce := func(password string) error {
		client, err := kgo.NewClient(r.login[0], r.login[1], kgo.SASL(scram.Auth{User: "billing", Pass: password}.AsSha512Mechanism()))
		r.must(err)
		defer client.Close()
		if err := client.Ping(t.Context()); err != nil {
			return err
		}
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
	}
	setSecret := func(name, key, value string) {
		r.kubectl("patch", "secret", name, "-p", fmt.Sprintf(`{"stringData": {%q: %q}}`, key, value))
	}
	upgrade := func(succeeds bool, want string, args ...string) {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), "helm", append([]string{"upgrade", releaseName, chart, "--namespace", r.namespace}, args...)...).CombinedOutput()
		if (err == nil) != succeeds || !strings.Contains(string(out), want) {
			t.Errorf("helm upgrade: %v, want %q in:\n%s", err, want, out)
		}
	}
	expect.NoError(t, produce("first"))

	setSecret("billing-login", "password", "second")
	upgrade(true, "set user billing", "--reuse-values")
	expect.That(produce("first"), produce("second")).Is(t, kerr.SaslAuthenticationFailed, nil)

	upgrade(false, "share the host", "--reuse-values", "--set=antiAffinity=required")
	upgrade(false, "with an empty cluster", "--reuse-values", "--set=fullnameOverride=other")

	retention := func(ms string) string {
		return `--set-json=apply.topics=[{"name": "orders", "config": {"retention.ms": ` + ms + `}}]`
	}
	upgrade(false, "accept-loss", "--reuse-values", retention("90"))
	upgrade(true, "orders", "--reuse-values", retention("90"), "--set=acceptLoss=true")
	upgrade(false, "acceptLoss is left", "--reuse-values", retention("80"))

	setSecret(releaseName, "admin-password", "changed")
	upgrade(false, "refuses the admin-password in the Secret", "--reuse-values")
	upgrade(true, "refuses the admin-password in the Secret", localValues)
	r.requireReplaced(before, 0)
}
