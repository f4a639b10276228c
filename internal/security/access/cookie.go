package access

import (
	"fmt"
	"net/http"
	"strings"
	"time"
)

// Browsers keep 4 KiB in a cookie, and the manual has proxies take 32 KiB of them.
const cookieBytes, cookieParts = 3900, 6

var errTokenTooLong = &LoginError{"the token is too long for the browser's cookies: have the issuer send fewer claims"}

// continued ends each part but the last, because the browser may also send the parts of another path.
const continued = "!"

// cookie names a value that is spread over several cookies. Scripts cannot read them, and only
// requests from the console itself count.
type cookie string

func (c cookie) part(i int) string { return fmt.Sprintf("%s-%d", c, i) }

// fromOtherOrigin also tells other ports and subdomains from the console, which SameSite does not.
func fromOtherOrigin(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return site == "same-site" || site == "cross-site"
}

func (c cookie) get(r *http.Request) string {
	value := ""
	for i, more := 0, !fromOtherOrigin(r); i < cookieParts && more; i++ {
		part, err := r.Cookie(c.part(i)) // the one with the longest path
		if err != nil {
			return ""
		}
		value, more = strings.CutSuffix(value+part.Value, continued)
	}
	return value
}

func (c cookie) set(w http.ResponseWriter, r *http.Request, at Console, value string, lifetime time.Duration) error {
	if len(value) > cookieBytes*cookieParts {
		return errTokenTooLong
	}
	i := 0
	for ; value != ""; i++ {
		part := value[:min(len(value), cookieBytes)]
		if value = value[len(part):]; value != "" {
			part += continued
		}
		writeCookie(w, at, c.part(i), part, max(int(lifetime.Seconds()), 1))
	}
	c.clear(w, r, at, i)
	return nil
}

// clear deletes the parts that a request has, beginning with one.
func (c cookie) clear(w http.ResponseWriter, r *http.Request, at Console, first int) {
	for i := first; i < cookieParts; i++ {
		if _, err := r.Cookie(c.part(i)); err == nil {
			writeCookie(w, at, c.part(i), "", -1)
		}
	}
}

func writeCookie(w http.ResponseWriter, at Console, name, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{Name: name, Value: value, Path: at.path(), MaxAge: seconds, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode})
}
