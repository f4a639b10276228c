package oauth

import (
	"context"
	"net/url"
)

// LogoutURL returns where the browser ends its session with the provider, or "" if that is unknown. idToken
// is that of the login, and console is the console's URL. Either may be empty.
func (c *Client) LogoutURL(ctx context.Context, idToken, console string) (to string) {
	_ = c.call(ctx, func(_ context.Context, p provider) error { // the caller's own logout does not depend on it
		if u, err := url.Parse(p.Logout); err == nil && CheckWebURL(p.Logout) == nil {
			query := u.Query()
			c.addLogoutParameters(query, idToken, console)
			u.RawQuery = query.Encode()
			to = u.String()
		}
		return nil
	})
	return to
}

// maxHint keeps the link below the 8 KiB at which many servers refuse an address.
const maxHint = 6 << 10

// addLogoutParameters leaves out post_logout_redirect_uri, which no provider needs and each wants registered.
func (c *Client) addLogoutParameters(query url.Values, idToken, console string) {
	query.Set("client_id", c.cfg.ID)
	claims, err := unverifiedClaims(idToken)
	switch {
	case err != nil:
	case claims["token_use"] == "id": // Amazon Cognito has parameters of its own
		query.Set("logout_uri", console)
	case claims["tid"] != nil && claims["uti"] != nil: // Microsoft Entra ID needs no hint, and refuses a long address
	case len(idToken) > maxHint && claims["idp"] == nil: // only Okta, which has that claim, cannot do without
	default: // Okta requires it, and the others then ask for no confirmation
		query.Set("id_token_hint", idToken)
	}
}
