package output

import (
	"strings"
	"testing"
)

func nodes(reason string) string {
	var in strings.Builder
	Heading(&in, "NODE", "KAFKA", Minor("PEER"), "RACK", "LEADS", Essential("STATE"))
	Cells(&in, 1, "kafka-1.example.com:9092", "10.0.0.1:7070", "-", 12, Good("ready"))
	Cells(&in, 2, "kafka-2.example.com:9092", "10.0.0.2:7070", "-", 0, Bad(reason))
	return in.String()
}

func expectLayout(t *testing.T, s screen, in, want string) {
	t.Helper()
	if got := "\n" + s.layout(in); got != want {
		t.Errorf("%+v: got%swant%s", s, got, want)
	}
}

func TestLeastUsefulColumnsAreLeftOut(t *testing.T) {
	expectLayout(t, screen{}, nodes("down"), `
NODE  KAFKA                     PEER           RACK  LEADS  STATE
1     kafka-1.example.com:9092  10.0.0.1:7070  -     12     ready
2     kafka-2.example.com:9092  10.0.0.2:7070  -     0      down
`)
	expectLayout(t, screen{Terminal: true, Width: 60}, nodes("down"), `
NODE  KAFKA                     PEER           LEADS  STATE
1     kafka-1.example.com:9092  10.0.0.1:7070  12     ready
2     kafka-2.example.com:9092  10.0.0.2:7070  0      down
not shown: RACK (widen the terminal, or use -o json)
`)
	expectLayout(t, screen{Terminal: true, Width: 60}, nodes("down, and its disk is nearly full"), `
NODE  KAFKA                     LEADS  STATE
1     kafka-1.example.com:9092  12     ready
2     kafka-2.example.com:9092  0      down, and its disk is
                                       nearly full
not shown: PEER, RACK (widen the terminal, or use -o json)
`)
}

func TestALongNameGetsItsOwnLine(t *testing.T) {
	var in strings.Builder
	Heading(&in, "TOPIC", "PARTITIONS")
	Cells(&in, "com.example.billing.invoices.v2", 12)
	Cells(&in, "orders", 3)
	expectLayout(t, screen{Terminal: true, Width: 35}, in.String(), `
TOPIC                    PARTITIONS
com.example.billing.invoices.v2
                         12
orders                   3
`)
}

func TestOtherLinesBesideATableLoseNothing(t *testing.T) {
	var in strings.Builder
	Cells(&in, "before", "first")
	in.WriteString(nodes("down"))
	Cells(&in, "after", "second")
	if got := (screen{Terminal: true, Width: 20}).layout(in.String()); !strings.Contains(got, "first") || !strings.Contains(got, "second") || strings.Contains(got, "kafka") {
		t.Errorf("got\n%s", got)
	}
}

func TestNoWordIsSplitAtAnyWidth(t *testing.T) {
	const address = "kafka-2.example.com:9092"
	for width := 1; width < 120; width++ {
		s := screen{Terminal: true, Width: width, colour: width%2 == 0, allColumns: width%3 == 0}
		got := s.layout(nodes("down, and its disk is nearly full"))
		plain := colours.ReplaceAllString(got, "")
		for line := range strings.Lines(plain) {
			if len(line)-1 > width && len(strings.Fields(line)) > 1 {
				t.Errorf("%+v: a line is too wide:\n%s", s, got)
			}
		}
		_, note, _ := strings.Cut(plain, "shown:")
		if (got != plain) != s.colour || s.allColumns && note != "" || strings.Contains(got, "\x1b[2m") != (s.colour && note != "") {
			t.Errorf("%+v: wrong colours or note:\n%q", s, got)
		}
		if !strings.Contains(plain, "nearly") || strings.Contains(plain, address) == strings.Contains(note, "KAFKA") {
			t.Errorf("%+v: a column is neither whole nor named:\n%s", s, got)
		}
	}
}
