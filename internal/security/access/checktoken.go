package access

import (
	"context"
	"slices"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/oauth"
)

// TokenReport says what a login with a token would yield.
type TokenReport struct {
	Accepted bool `json:"accepted"`
	// These are set only if it is accepted.
	Principal     string   `json:"principal,omitempty"`
	Superuser     bool     `json:"superuser,omitempty"`
	Groups        []string `json:"groups,omitzero"`
	UnknownGroups bool     `json:"unknown_groups,omitempty"`

	Checks []oauth.Finding `json:"checks"`
}

// CheckToken judges a token as a login does, but records nothing. g must not be nil.
func (g *Gate) CheckToken(ctx context.Context, token string) TokenReport {
	report := TokenReport{Checks: g.opts.Tokens.Explain(ctx, token, g.opts.Now())}
	if slices.ContainsFunc(report.Checks, func(f oauth.Finding) bool { return f.Result == oauth.Failed }) {
		return report
	}
	c := auth.Caller{Mechanism: auth.OAuthBearer}
	err := g.token(ctx, &c, "", token)
	if err == nil {
		err = g.Check(&c)
	}
	if err != nil {
		report.Checks = append(report.Checks, oauth.Finding{Check: "login", Result: oauth.Failed, Found: err.Error()})
		return report
	}
	return TokenReport{
		Accepted: true, Principal: c.Principal, Superuser: g.Super(&c),
		Groups: c.Groups, UnknownGroups: c.UnknownGroups, Checks: report.Checks,
	}
}
