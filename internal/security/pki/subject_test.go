package pki_test

import (
	"crypto/x509"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/security/pki"
)

// rows reads a file of tab-separated values with comments.
func rows(name string) (all [][]string) {
	for line := range strings.Lines(string(must(os.ReadFile(name)))) {
		if !strings.HasPrefix(line, "#") {
			all = append(all, strings.Split(strings.TrimSuffix(line, "\n"), "\t"))
		}
	}
	return all
}

func TestSubjectsAreSpeltAsInKafka(t *testing.T) {
	for _, row := range rows("testdata/subjects.tsv") {
		if got := pki.DistinguishedName(&x509.Certificate{RawSubject: must(hex.DecodeString(row[1]))}); got != row[0] {
			t.Errorf("%s: got %q, want %q", row[1], got, row[0])
		}
	}
}

func TestMappingRulesAsInKafka(t *testing.T) {
	for _, row := range rows("testdata/mappings.tsv") {
		rules, err := pki.ParseMappingRules(row[0])
		got, ok := rules.Apply(row[1])
		if err != nil {
			got = "<invalid>"
		} else if !ok {
			got = "<no match>"
		}
		if got != row[2] {
			t.Errorf("%s of %s: got %q, %v; want %q", row[0], row[1], got, err, row[2])
		}
	}
}

func TestJavaOnlyPatternsAreRefused(t *testing.T) {
	for _, pattern := range []string{`CN=(?!admin)(.*)`, `CN=(.)\1`, `CN=(.*+)`, `CN=([a-z&&[^b]]+)`, `CN=([a-c[x-z]]+)`} {
		if _, err := pki.ParseMappingRules("DEFAULT,RULE:" + pattern + "/$1/"); err == nil || !strings.HasPrefix(err.Error(), "rule 2: ") {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}
