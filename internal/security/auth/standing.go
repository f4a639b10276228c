package auth

// Standing is what a node knows of a client besides the ACLs. With it, a client can tell what other ACLs would allow it.
type Standing struct {
	Caller
	Super        bool `json:"super,omitempty"`
	AllowUnnamed bool `json:"allow_unnamed,omitempty"` // a resource without any ACL is open to all
	ReportOnly   bool `json:"report_only,omitempty"`   // the ACLs deny nothing
	ReadsGroups  bool `json:"reads_groups,omitempty"`  // ACLs for groups have an effect
}

// Granted reports whether a policy lets the client do an operation on a resource.
func (s *Standing) Granted(p *Policy, op Operation, r Resource) bool {
	return s.Super || p.Allows(&s.Caller, op, r) || s.AllowUnnamed && !p.Names(r)
}
