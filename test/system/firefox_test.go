//go:build system && firefox

package system

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/child"
)

// TestFirefox logs in and out and reads times in Tokyo, while the nodes are in Los Angeles.
func TestFirefox(t *testing.T) {
	s := newSite(t, 2)
	for _, node := range s.Nodes {
		node.Env = child.Environ("GOMAXPROCS=1", "TZ=America/Los_Angeles")
	}
	u := user{t, startFirefox(t, "Asia/Tokyo")}
	checkLogins(startLoginSite(s), u)
	checkTimesInTokyo(s, u)
}

func checkTimesInTokyo(s *site, u user) {
	s.admin("topic", "create", "times", "--partitions", "1")
	s.admin("acl", "create", "--allow", "User:reader", "--topic", "times", "--operation", "read")
	s.admin("topic", "config", "set", "times", "retention.ms=-1")
	s.produceJSON("times", `{"value":"before","timestamp":"2026-01-04T22:29:00Z"}
{"value":"half past seven in Tokyo","timestamp":"2026-01-04T22:30:00Z"}
{"value":"half past seven in Los Angeles","timestamp":"2026-01-05T15:30:00Z"}`)
	types := func(within, text string) {
		u.does(fmt.Sprintf(`Object.assign(document.querySelector("%s [name=from]"), {value: "time"}).dispatchEvent(new Event("change"))`, within))
		u.does(fmt.Sprintf(`Object.assign(document.querySelector("%s [name=at]"), {value: %q}).dispatchEvent(new Event("input"))`, within, text))
	}
	readsTimes := func(within string) {
		understood := fmt.Sprintf(`document.querySelector("%s .understood").textContent`, within)
		types(within, "2027-02-30")
		u.sees(understood, "no day 2027-02-30")
		types(within, "2026-01-05 7:30")
		u.sees(understood, "2026-01-05 07:30:00 +09:00 (Asia/Tokyo)")
	}

	u.logsIn("reader", s.HTTP[0], "ui/records?topic=times")
	readsTimes(".search")
	u.does(`document.querySelector(".search [type=submit]").click()`)
	u.sees(`new URLSearchParams(location.search).get("at")`, "2026-01-05T07:30:00+09:00")
	u.sees(`"[" + [...document.querySelectorAll(".records time")].map((e) => e.textContent).sort() + "]"`, "[2026-01-05 07:30:00,2026-01-06 00:30:00]")

	u.opens("https://" + s.HTTP[0] + "/ui/group?name=mine")
	u.sees(pageText, "open/0")
	u.sees(pageText, "Reset offsets")
	u.does(`document.querySelector("[data-action='Reset offsets']").click()`)
	readsTimes("dialog[open]")
}
