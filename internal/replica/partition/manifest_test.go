package partition

import (
	"fmt"
	"strings"
	"testing"
)

// Each manifest has the lowest version that can express it, so that older nodes refuse exactly those
// from which they would lose state.
func TestManifestVersions(t *testing.T) {
	const invalid = 0
	f := func(fields string, want int) {
		t.Helper()
		m, err := DecodeManifest(fmt.Appendf(nil, `{"version":9,"segment_bytes":1,%s}`, fields))
		got := invalid
		if err == nil {
			got = m.versioned().Version
		}
		if strings.HasPrefix(fmt.Sprint(err), "manifest") != (want == invalid) || got != want {
			t.Errorf("got version %d and %v, want %d", got, err, want)
		}
	}
	f(`"version":1,"active_since":5`, 1)
	f(`"log":{"sealed":true}`, 2)
	f(`"log":{"compacted":{"seq":1}}`, 2)
	f(`"log":{"segments":[{"generation":1}]}`, 2)
	f(`"compact_seq":1,"compactions":[{"seq":1,"segment_bytes":1}]`, 2)
	f(`"refill":1,"compact_seq":1`, 3)
	f(`"graces":[{}]`, 4)
	f(`"transactions":{}`, 5)
	f(`"seal":{"into":1}`, 6)
	f(`"tiers":{}`, 7)
	f(`"mirror":{}`, 8)
	f(`"shares":{"groups":[{"name":"a","start":-1},{"name":"b"}]}`, 9)
	f(`"mirror":{"generation":1},"shares":{"groups":[{"name":"a"}]}`, 10)
	f(`"shares":{"groups":[{"name":"a","start":1,"dropped":{"jobs":"AQABAA=="}}]}`, 11)

	f(`"version":0`, invalid)
	f(`"version":12`, invalid)
	f(`"segment_bytes":0`, invalid)
	f(`"log":{"start":-1}`, invalid)
	f(`"log":{"start":1},"tiers":{}`, invalid)
	f(`"refill":-1`, invalid)
	f(`"seal":{}`, invalid)
	f(`"tiers":{"start":-1,"local":-1}`, invalid)
	f(`"tiers":{"local":-1}`, invalid)
	f(`"tiers":{"local":1}`, invalid)
	f(`"tiers":{"runs":[{"next":1}]}`, invalid)
	f(`"shares":{"groups":[null]}`, invalid)
	f(`"shares":{"groups":[{"start":-2}]}`, invalid)
	f(`"shares":{"groups":[{"name":"a"},{"name":"a"}]}`, invalid)
	f(`"compactions":[{"seq":1,"segment_bytes":1}]`, invalid)
	f(`"compact_seq":1,"compactions":[{"seq":1,"segment_bytes":1}],"log":{"compacted":{"seq":1}}`, invalid)
	f(`"compact_seq":1,"compactions":[{"seq":1}]`, invalid)
	f(`"compact_seq":1,"compactions":[{"seq":1,"segment_bytes":1,"up_to":-1}]`, invalid)
	f(`"compact_seq":1,"compactions":[{"seq":1,"segment_bytes":1},{"seq":1,"segment_bytes":1}]`, invalid)
}

func TestShardManifestIsChecked(t *testing.T) {
	const member = `{"slot":2,"manifest":{"version":1,"segment_bytes":1}}`
	for fields, valid := range map[string]bool{
		`"members":[` + member + `],"seals":[{"into":1,"members":[{"slot":2}]}]`: true,

		`"version":102`: false, `"used":[[0,1]]`: false, `"used":[[2,1]]`: false, `"used":[[1,2],[2,3]]`: false,
		`"used":[],"members":[` + member + `]`: false, `"members":[` + member + `,` + member + `]`: false, `"members":[{"slot":2}]`: false,
		`"seals":[{"members":[{"slot":2}]}]`: false, `"seals":[{"into":1,"members":[{"slot":2},{"slot":2}]}]`: false,
	} {
		if _, err := DecodeShardManifest(fmt.Appendf(nil, `{"version":101,"used":[[2,2]],%s}`, fields)); (err == nil) != valid {
			t.Errorf("%s: %v", fields, err)
		}
	}
}
