package pki

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// File is the content of a PEM file at one time. Two successful reads are equal unless the file
// has changed. The errors of its methods name the file, the cause and the remedy.
type File struct {
	Name, Text string
	unreadable error
}

// ReadFile leaves a failure for the File's methods to return. An empty name gives the zero File.
func ReadFile(name string) File {
	if name == "" {
		return File{}
	}
	data, err := os.ReadFile(name)
	if err != nil {
		err = fmt.Errorf("%w; check the path, and that this user can read the file", err)
	}
	return File{name, string(textio.Lenient(data)), err}
}

// ReadPool reads the usable certificates in a file of CAs.
func ReadPool(name string) (*x509.CertPool, error) {
	cas, _, err := ReadFile(name).CAs()
	if err != nil {
		return nil, err
	}
	return Pool(cas...), nil
}

// CAs returns the usable certificates of a bundle, which must have one, and why others were skipped.
func (f File) CAs() (cas []*x509.Certificate, skipped, err error) {
	cas, skipped = parseEach([]byte(f.Text))
	switch {
	case f.unreadable != nil:
		return nil, nil, f.unreadable
	case len(cas) > 0:
		return cas, skipped, nil
	case skipped != nil:
		return nil, nil, f.malformed(skipped)
	}
	return nil, nil, fmt.Errorf("%s: it has no certificate in PEM format; %s", f.Name, f.remedy("openssl x509"))
}

// Chain returns all certificates in the file, which must have one.
func (f File) Chain() ([]*x509.Certificate, error) {
	chain, skipped, err := f.CAs()
	if skipped != nil {
		return nil, f.malformed(skipped)
	}
	return chain, err
}

func (f File) malformed(cause error) error {
	return fmt.Errorf("%s: %w; remove that certificate, or have it issued again", f.Name, cause)
}

// KeyPair returns the file's certificates with their key.
func (f File) KeyPair(key File) (tls.Certificate, error) {
	if err := cmp.Or(f.unreadable, key.unreadable); err != nil {
		return tls.Certificate{}, err
	}
	pair, cause := tls.X509KeyPair([]byte(f.Text), []byte(key.Text))
	if cause == nil {
		return pair, nil
	}
	hasKey := func(cert *x509.Certificate) bool {
		_, err := tls.X509KeyPair(EncodeCertificates(cert), []byte(key.Text))
		return err == nil
	}
	switch chain, err := f.Chain(); {
	case err != nil:
		return pair, err
	case key.begins("ENCRYPTED PRIVATE KEY") || strings.Contains(key.Text, "Proc-Type: 4,ENCRYPTED"):
		return pair, fmt.Errorf("%s: the key is encrypted; remove its password with: openssl pkey -in %[1]s -out NEW_FILE", key.Name)
	case strings.Count(key.Text, "PRIVATE KEY-----") < 2:
		return pair, fmt.Errorf("%s: it has no private key in PEM format; %s", key.Name, key.remedy("openssl pkey"))
	case slices.ContainsFunc(chain, hasKey):
		return pair, fmt.Errorf("%s: the chain is in the wrong order; put the key's own certificate first, and its CAs after it", f.Name)
	}
	return pair, fmt.Errorf("%s and %s: %w; give the RSA, ECDSA or Ed25519 key that the certificate was issued for", f.Name, key.Name, cause)
}

func (f File) begins(block string) bool { return strings.Contains(f.Text, "-----BEGIN "+block+"-----") }

// remedy says what the file holds instead of the expected PEM block. tool converts that block from DER.
func (f File) remedy(tool string) string {
	block, _ := pem.Decode([]byte(f.Text))
	switch {
	case strings.TrimSpace(f.Text) == "":
		return "it is empty, so copy it again"
	case f.begins("PKCS7"):
		return "convert it from PKCS #7 with openssl pkcs7 -print_certs"
	case f.begins("TRUSTED CERTIFICATE"):
		return "remove its trust settings with openssl x509"
	case block != nil:
		return fmt.Sprintf("it holds a %.40s, so check that it is the right file", block.Type)
	case strings.Contains(f.Text, "B\x00E\x00G\x00I\x00N"):
		return "it is UTF-16 without a byte order mark, so save it as UTF-8"
	case strings.Contains(f.Text, "-----BEGIN"):
		return "it is truncated or has lost its line breaks, so copy it again"
	}
	return "convert DER with " + tool + " -inform der, PKCS #12 with openssl pkcs12 -noenc, and JKS first with keytool -importkeystore"
}

// ParseCertificates reads all certificates of a PEM text, which must have one.
func ParseCertificates(text []byte) ([]*x509.Certificate, error) {
	certs, err := parseEach(textio.Lenient(text))
	switch {
	case err != nil:
		return nil, err
	case len(certs) == 0:
		return nil, errors.New("it has no certificate in PEM format")
	}
	return certs, nil
}

// parseEach returns the certificates that can be parsed, and the errors of the others.
func parseEach(text []byte) (certs []*x509.Certificate, skipped error) {
	number := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		number++
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			certs = append(certs, cert)
		} else {
			skipped = errors.Join(skipped, fmt.Errorf("certificate %d: %w", number, err))
		}
	}
	return certs, skipped
}

// EncodeCertificates returns certificates in PEM.
func EncodeCertificates(certs ...*x509.Certificate) (text []byte) {
	for _, cert := range certs {
		text = append(text, encodePEM("CERTIFICATE", cert.Raw)...)
	}
	return text
}
