package dashboard

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the image has no zones, and browsers name theirs

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// Place is how the node has understood a typed time or offset. It has either a Problem, or all the rest.
type Place struct {
	At      string `json:"at,omitempty"`    // for addresses: it means the same in any zone, and at any later time
	Where   string `json:"where,omitempty"` // the same for a search or a reset
	Words   string `json:"words,omitempty"`
	Problem string `json:"problem,omitempty"`
}

// readPlace responds with status 200 also to nonsense, because the page asks while the viewer is typing.
func (d *Dashboard) readPlace(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	var p Place
	var err error
	switch q.Get("from") {
	case "time":
		p, err = placeAtTime(q.Get("at"), q.Get("zone"), d.opts.Now())
	case "offset":
		p, err = placeAtOffset(q.Get("at"))
	default:
		refuse(w, http.StatusBadRequest, "from must be time or offset", "")
		return
	}
	if err != nil {
		p.Problem = fmt.Sprintf("%s %.100q: %v", q.Get("from"), q.Get("at"), err)
	}
	reply(w, http.StatusOK, p)
}

func placeAtTime(text, zoneName string, now time.Time) (Place, error) {
	zone, err := time.LoadLocation(cmp.Or(zoneName, "UTC"))
	if err != nil || zone == time.Local {
		return Place{}, fmt.Errorf("this node does not know the time zone %.100q: set the browser to another, such as UTC", zoneName)
	}
	t, err := units.ParseTime(strings.TrimPrefix(strings.TrimSpace(text), "@"), now.In(zone))
	if err != nil {
		return Place{}, err
	}
	words := fmt.Sprintf("%s (%s)", units.FormatInstant(t), zone)
	if t.After(now) {
		words += ", which is in the future"
	}
	at := t.Format("2006-01-02T15:04:05.999Z07:00")
	return Place{At: at, Where: "@" + at, Words: words}, nil
}

func placeAtOffset(text string) (Place, error) {
	where, err := clientutil.ParseOffset(text)
	if err != nil {
		return Place{}, err
	}
	at := strings.TrimSpace(text)
	words := "offset " + strconv.FormatInt(where.Offset, 10)
	if where.Kind != clientutil.ToOffset {
		words = fmt.Sprintf("%d before the end of each partition", where.Offset)
	}
	return Place{At: at, Where: at, Words: words}, nil
}

// parseWhere reads a request's place. A time without an offset is in UTC, whatever zone this node has.
func (d *Dashboard) parseWhere(field, text string) (clientutil.Where, error) {
	where, err := clientutil.ParseWhere(field, text, d.opts.Now().UTC())
	if err != nil {
		return where, badRequest{err}
	}
	return where, nil
}
