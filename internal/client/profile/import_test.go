package profile

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

const (
	saslSettings = "bootstrap.servers=a:1\nsecurity.protocol=SASL_SSL\n"
	jaasSetting  = `sasl.jaas.config=a.Module required username="al" password="s3cret";` + "\n"
)

func TestImportAllowsPlainOnlyWhereTheFileDoes(t *testing.T) {
	for settings, want := range map[string]bool{
		"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n":         true,
		"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n": false,
		"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n":               false,
	} {
		p, _, err := importProperties([]byte("bootstrap.servers=a:1\n"+settings+jaasSetting), new(Profile))
		expect.That(p.Plaintext, err).Is(t, want, nil)
	}
}

func TestImportReadsWhatIsWritten(t *testing.T) {
	for _, p := range []Profile{
		{Brokers: []string{"a:1", "[::1]:2"}, TLS: true, CA: `C:\users\ca.pem`, Mechanism: "PLAIN", User: "al", Password: `p\n "ö😀" ${x}=#;\`},
		{Brokers: []string{"a:1"}, TLS: true, Cert: "/al.pem", Key: "/al.pem"},
	} {
		for _, text := range []string{p.java(), p.librdkafka()} {
			expect.That(importProperties([]byte(text), new(Profile))).Is(t, p, "[]", nil)
		}
	}
}

func TestImportAsPeopleSaveIt(t *testing.T) {
	text := "\ufeff! note\r\n bootstrap.servers : SASL_SSL://a:1, b \r\nsecurity.protocol = sasl_ssl\r\nacks=all\r\nssl.protocol=TLSv1.3\r\n" +
		"sasl.jaas.config=a.Module required \\\r\n   password = 'x y' \\\r\n\tusername=al ;\r\nssl.truststore.location=trust.jks"
	p, ignored, err := importProperties([]byte(text), &Profile{CA: "ca.pem"})
	expect.That(p.Brokers, p.TLS, p.User, p.Password, ignored, err).Is(t, "[a:1 b:9092]", true, "al", "x y", "[ssl.protocol]", nil)
}

func TestImportReportsWhatItLeavesOut(t *testing.T) {
	imports := func(setting, registry, unused string) {
		t.Helper()
		p, ignored, err := importProperties([]byte("bootstrap.servers=a:1\n"+setting), new(Profile))
		expect.That(p.Registry.URL, ignored, err).Is(t, registry, unused, nil)
	}
	imports("schema.registry.url=https://a:1, https://b:1", "https://a:1", "[]")
	imports("schema.registry.url=https://{{ ENDPOINT }}", "", "[schema.registry.url]")
	imports("consumer.security.protocol=SSL", "", "[consumer.security.protocol]")
}

func TestImportNamesTheCause(t *testing.T) {
	fails := func(text, want string) {
		t.Helper()
		if _, _, err := importProperties([]byte(text), new(Profile)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	fails("", "no bootstrap.servers")
	fails(`bootstrap.servers="a:1"`, "without quotes")
	fails("bootstrap.servers=a:1\n"+jaasSetting, "no security.protocol")
	fails(saslSettings+jaasSetting+"ssl.truststore.location=t.jks", "give --ca")
	fails(saslSettings+jaasSetting+"ssl.keystore.key=s3cret", "give --cert")
	fails(saslSettings+jaasSetting+`ssl.truststore.location=C:\users\ca.pem`, "Line 4")
	fails(saslSettings+"sasl.mechanism=GSSAPI", "use SCRAM")
	fails(saslSettings+strings.ReplaceAll(jaasSetting, `"`, "”"), "straight quotes")
	fails(saslSettings+strings.ReplaceAll(jaasSetting, " ", "\n"), "on one line")
	fails(saslSettings+"sasl.username=al\nsasl.password=${PASSWORD}", "placeholder")
	fails(saslSettings+"sasl.username='al'\nsasl.password='s3cret'", "in quotes")
	fails(saslSettings+"sasl.password=s3cret\xe4", "line 3")
}

func FuzzImport(f *testing.F) {
	f.Add(saslSettings + jaasSetting)
	f.Add(saslSettings + "sasl.username=\\ud83d\\ude00\nsasl.password=\\")
	f.Fuzz(func(t *testing.T, text string) {
		if p, _, err := importProperties([]byte(text), new(Profile)); err == nil && (len(p.Brokers) == 0 || (p.User == "") != (p.Password == "")) {
			t.Errorf("an incomplete profile: %+v", p)
		}
	})
}
