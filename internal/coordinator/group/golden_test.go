package group_test

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"hash"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

const (
	goldenFile    = "testdata/effects.golden"
	goldenSeeds   = 10_000
	shortSeeds    = 300
	seedsPerLine  = 100
	eventsPerSeed = 250
)

var printed = flag.String("transcript", "", "make TestGoldenEffects print the transcript of a seed, or of the seeds FIRST-LAST")

// TestGoldenEffects plays seeded sequences of events through the exported API, and compares a digest
// of all that the machine returns with the golden file. So it notices any change of behaviour.
//
// To find a change, print the seeds of the failing line before and after it, and compare:
//
//	go test -run GoldenEffects -transcript 4200-4299
//
// After a deliberate change, write the file again with -update.
func TestGoldenEffects(t *testing.T) {
	switch {
	case *printed != "":
		printTranscripts(t, *printed)
	case flag.Lookup("update").Value.String() == "true":
		updateGolden(t)
	case testing.Short():
		compareWithGolden(t, shortSeeds)
	default:
		compareWithGolden(t, goldenSeeds)
	}
}

func compareWithGolden(t *testing.T, seeds int) {
	file, err := os.ReadFile(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	for first := 0; first < seeds; first += seedsPerLine {
		if line := goldenLine(first); !strings.Contains(string(file), line) {
			t.Fatalf("the effects have changed: %s lacks the line %s", goldenFile, line)
		}
	}
}

func updateGolden(t *testing.T) {
	var file []byte
	for first := 0; first < goldenSeeds; first += seedsPerLine {
		file = append(file, goldenLine(first)...)
	}
	if err := os.WriteFile(goldenFile, file, 0o644); err != nil {
		t.Fatal(err)
	}
}

// goldenLine plays the seeds from first on, and returns their range and digest.
func goldenLine(first int) string {
	out := &transcript{digest: sha256.New()}
	for seed := first; seed < first+seedsPerLine; seed++ {
		play(seed, out)
	}
	return fmt.Sprintf("%04d-%04d %x\n", first, first+seedsPerLine-1, out.digest.Sum(nil)[:12])
}

func printTranscripts(t *testing.T, seeds string) {
	var first, last int
	if n, err := fmt.Sscanf(seeds, "%d-%d", &first, &last); n == 0 {
		t.Fatalf("-transcript %s: %v", seeds, err)
	}
	for seed := first; seed <= max(first, last); seed++ {
		play(seed, &transcript{digest: sha256.New(), text: os.Stdout})
	}
}

// A transcript receives what a machine gets and returns.
type transcript struct {
	digest hash.Hash
	text   io.Writer // may be nil
}

// input prints an event. It is not part of the digest.
func (t *transcript) input(label string, value any) {
	if t.text != nil {
		fmt.Fprintf(t.text, "%s %T %s\n", label, value, asJSON(value))
	}
}

// output adds a result to the digest, and prints it.
func (t *transcript) output(label string, value any) {
	data := asBytes(value)
	t.digest.Write(binary.AppendUvarint([]byte(label), uint64(len(data))))
	t.digest.Write(data)
	if t.text != nil {
		fmt.Fprintf(t.text, "  %s %s\n", label, asJSON(value))
	}
}

// asBytes encodes Kafka's responses as they go over the wire, and any other value without loss.
func asBytes(value any) []byte {
	switch value := value.(type) {
	case *group.MirrorResponse, *group.SealResponse, *group.ShareOffsetsResponse:
		return asJSON(value)
	case kmsg.Response:
		return value.AppendTo([]byte{byte(value.Key()), byte(value.GetVersion())})
	case []byte:
		return value
	case string:
		return []byte(value)
	case int64:
		return binary.AppendVarint(nil, value)
	}
	return asJSON(value)
}

func asJSON(value any) []byte {
	if heartbeat, ok := value.(group.ConsumerHeartbeat); ok {
		value = heartbeat.ConsumerGroupHeartbeatRequest // without its function
	}
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return data
}
