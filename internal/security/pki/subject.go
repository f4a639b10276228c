package pki

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
)

// attributeSET is one part of a distinguished name. encoding/asn1 needs the suffix SET.
type attributeSET []attribute

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// keywords are the attribute types that RFC 2253 names.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

var textTags = []int{asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagGeneralString, asn1.TagBMPString}

// DistinguishedName spells a certificate's subject as Kafka does, which uses Java's X500Principal.
func DistinguishedName(cert *x509.Certificate) string {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &sets); err != nil {
		return cert.Subject.String()
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		var attributes []string
		for _, a := range set {
			attributes = append(attributes, a.String())
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ",")
}

// LegacyName spells a certificate's subject as release 0.2.0 does.
func LegacyName(cert *x509.Certificate) string {
	var names pkix.RDNSequence // in the certificate's own order, which Subject has lost
	if _, err := asn1.Unmarshal(cert.RawSubject, &names); err != nil {
		return cert.Subject.String()
	}
	return names.String()
}

func (a attribute) String() string {
	keyword, named := keywords[a.Type.String()]
	switch {
	case !named:
		return fmt.Sprintf("%s=#%x", a.Type, a.Value.FullBytes)
	case !slices.Contains(textTags, int(a.Value.FullBytes[0])):
		return fmt.Sprintf("%s=#%x", keyword, a.Value.FullBytes)
	}
	return keyword + "=" + escapeValue(decodeText(a.Value))
}

// decodeText reads a string in the encoding of its type. Java 17 reads every type as UTF-8, which gives
// different subjects the same principal.
func decodeText(value asn1.RawValue) string {
	var runes []rune
	switch value.Tag {
	case asn1.TagBMPString:
		for rest := value.Bytes; len(rest) >= 2; rest = rest[2:] {
			runes = append(runes, rune(rest[0])<<8|rune(rest[1]))
		}
	case asn1.TagT61String, asn1.TagGeneralString: // Latin-1 in practice
		for _, b := range value.Bytes {
			runes = append(runes, rune(b))
		}
	default:
		return string(value.Bytes)
	}
	return string(runes)
}

func escapeValue(value string) string {
	const blanks = " \r" // escaped only at either end
	start, end := len(value)-len(strings.TrimLeft(value, blanks)), len(strings.TrimRight(value, blanks))
	var text strings.Builder
	for i, r := range value {
		switch {
		case r == 0:
			text.WriteString(`\00`)
		case i < start || i >= end || strings.ContainsRune(`,=+<>#;"\`, r):
			text.WriteString(`\` + string(r))
		default:
			text.WriteRune(r)
		}
	}
	return text.String()
}
