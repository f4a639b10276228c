package access

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/security/oauth"
)

// Each login that is under way has a cookie of its own, because the tabs of a browser share their cookies.
// The latest is also in the cookie "attempt": a node of 0.5.0 may begin or finish the login, and knows only that.
const (
	attemptLifetime = 15 * time.Minute
	maxAttemptBytes = 4 << 10 // of the earlier attempts that a new one leaves alone
)

func (h HTTP) attemptCookie(state string) cookie {
	return h.cookie(fmt.Sprintf("attempt-for-%.8x", sha256.Sum256([]byte(state))))
}

// keepAttempt has the browser store an attempt, and the page to return to.
func (h HTTP) keepAttempt(w http.ResponseWriter, r *http.Request, at Console, attempt oauth.Attempt, page string) error {
	h.dropOldAttempts(w, r, at)
	kept := url.Values{"secret": {attempt.Secret}, "callback": {attempt.Callback}}
	if len(page) <= maxPage {
		kept.Set("page", page)
	}
	if err := h.attemptCookie(attempt.State()).set(w, r, at, kept.Encode(), attemptLifetime); err != nil {
		return err
	}
	return h.cookie("attempt").set(w, r, at, kept.Encode(), attemptLifetime)
}

// dropOldAttempts keeps abandoned logins from filling the request's header. Browsers send the oldest cookie first.
func (h HTTP) dropOldAttempts(w http.ResponseWriter, r *http.Request, at Console) {
	prefix := string(h.cookie("attempt-for-"))
	size := 0
	for _, c := range slices.Backward(r.Cookies()) {
		if !strings.HasPrefix(c.Name, prefix) {
			continue
		}
		size += len(c.Name) + len(c.Value)
		if size > maxAttemptBytes {
			writeCookie(w, at, c.Name, "", -1)
		}
	}
}

// takeAttempt returns what keepAttempt has stored for a state, and has the browser delete it.
func (h HTTP) takeAttempt(w http.ResponseWriter, r *http.Request, at Console, state string) (attempt oauth.Attempt, page string, found bool) {
	for _, c := range []cookie{h.attemptCookie(state), h.cookie("attempt")} {
		kept, _ := url.ParseQuery(c.get(r))
		stored := oauth.Attempt{Secret: kept.Get("secret"), Callback: kept.Get("callback")}
		if stored.Secret == "" || subtle.ConstantTimeCompare([]byte(state), []byte(stored.State())) != 1 {
			continue
		}
		c.clear(w, r, at, 0)
		attempt = stored
		page = kept.Get("page")
		found = true
	}
	return attempt, page, found
}
