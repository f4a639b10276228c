package compat

import (
	"go/ast"
	"go/types"
	"regexp"
	"strings"
)

// EtcdKeys returns the key templates that the source builds, relative to the cluster's
// prefix, such as "etcd key assignments/*/*".
//
// A key builder returns a struct field, the prefix, followed by text. Other functions have
// that form too, so the prefix is taken to be the field with the most path-like templates.
func (s *Source) EtcdKeys() Facts {
	byPrefix := make(map[types.Object]Facts)
	most := Facts{}
	s.inspect(func(n ast.Node) {
		ret, ok := n.(*ast.ReturnStmt)
		if !ok || len(ret.Results) != 1 {
			return
		}
		parts := s.flow.parts(ret.Results[0])
		if len(parts) < 2 {
			return
		}
		prefix, ok := s.flow.object(parts[0].expr).(*types.Var)
		if !ok || !prefix.IsField() {
			return
		}
		var template string
		for _, p := range parts[1:] {
			if p.expr != nil {
				p.text = unknown
			}
			template += p.text
		}
		if !keyTemplate.MatchString(template) {
			return
		}
		if byPrefix[prefix] == nil {
			byPrefix[prefix] = Facts{}
		}
		byPrefix[prefix].Add("etcd key %s", template)
		if len(byPrefix[prefix]) > len(most) {
			most = byPrefix[prefix]
		}
	})
	return most
}

var keyTemplate = regexp.MustCompile(`^[a-zA-Z][-\w./*]*$`)

// KeyShape replaces each segment of a key that contains a digit by "*". Those are node
// and partition numbers, leases, UUIDs and operation IDs.
func KeyShape(key string) string {
	segments := strings.Split(key, "/")
	for i, segment := range segments {
		if strings.ContainsAny(segment, "0123456789") {
			segments[i] = unknown
		}
	}
	return strings.Join(segments, "/")
}
