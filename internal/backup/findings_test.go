package backup

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// objectAt returns the name of the data object that begins at an offset.
func objectAt(t *testing.T, place Place, offset int64) string {
	t.Helper()
	data, err := listFiles(t.Context(), place, "data/")
	noError(t, err)
	for name := range data {
		if first, _, _ := parseObject(name); first == offset {
			return name
		}
	}
	t.Fatalf("no object begins at offset %d", offset)
	return ""
}

// flip changes a byte of a file as it is stored. A second call undoes that.
func flip(t *testing.T, place Place, name string) {
	t.Helper()
	if e, ok := place.(*encrypted); ok {
		place, name = e.inner, e.storedName(name)
	}
	data, err := place.Get(t.Context(), name, maxObject)
	noError(t, err)
	data[len(data)-1] ^= 1
	noError(t, place.Put(t.Context(), name, data))
}

// verifyNewest returns the number of corrupt files, and the notes.
func verifyNewest(t *testing.T, place Place) (found int, notes string, _ error) {
	t.Helper()
	m, err := Find(t.Context(), place, "")
	noError(t, err)
	err = Verify(t.Context(), place, m, VerifyOptions{Work: Work{Note: func(s string) { notes += s }}, Damage: func(*DamageError) { found++ }})
	return found, notes, err
}

// knownCorrupt returns Manifest.Corrupt of each backup.
func knownCorrupt(t *testing.T, place Place) string {
	t.Helper()
	all, err := Describe(t.Context(), place)
	noError(t, err)
	var ranges [][]Gap
	for _, l := range all {
		if noError(t, l.Err); len(l.Manifest.Corrupt) > 0 && l.Manifest.Whole() {
			t.Errorf("backup %s is corrupt and whole", l.ID)
		}
		if l.Complete {
			ranges = append(ranges, l.Manifest.Corrupt)
		}
	}
	return fmt.Sprint(ranges)
}

func isRecorded(t *testing.T, place Place, name string) bool {
	t.Helper()
	f, err := listFindings(t.Context(), place, nil)
	noError(t, err)
	return f.corrupt(name)
}

func TestBackupRepairsWhatWasFound(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), testcluster.Start(t, 1, nil)
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	// Each case has objects of offsets 0 to 2, 3 to 4, and 5 to 7, in two backups. The second is corrupt.
	for topic, tc := range map[string]struct {
		encrypted, missing, byRestore, noDeletes, during, compacted bool
		emptied, unnoticed                                          bool
		trim                                                        int64
		puts                                                        int
		unrepaired                                                  string
	}{
		"plain":          {puts: 1},
		"encrypted":      {encrypted: true, puts: 1},
		"missing":        {missing: true, puts: 1},
		"emptied":        {emptied: true, unnoticed: true, puts: 1},
		"unnoticed":      {missing: true, unnoticed: true, encrypted: true, puts: 1},
		"lost-unnoticed": {emptied: true, unnoticed: true, trim: 6, unrepaired: "{lost-unnoticed 0 3 5}"},
		"by-restore":     {byRestore: true, puts: 1},
		"no-deletes":     {noDeletes: true, puts: 1},
		"during":         {during: true, puts: 1},
		"compacted":      {compacted: true, puts: 1},
		"trimmed":        {trim: 3, puts: 1},
		"half-expired":   {trim: 4, puts: 1, unrepaired: "{half-expired 0 3 4}"},
		"expired":        {trim: 6, unrepaired: "{expired 0 3 5}"},
	} {
		t.Run(topic, func(t *testing.T) {
			var place Place = tempPlace(t)
			if tc.encrypted {
				place = newEncrypted(t, t.TempDir(), PlaceOptions{})
			}
			config := map[string]*string{}
			if tc.compacted {
				config["cleanup.policy"] = new("compact")
			}
			expect.That(kadm.NewClient(client).CreateTopic(ctx, 1, 1, config, topic)).Is(t, expect.Any, nil)
			opts := CreateOptions{Topics: []string{topic}, NoGroups: true, ObjectBytes: MinObjectBytes, Now: ticking()}
			var m Manifest
			var err error
			for _, batches := range []int{5, 3} {
				for range batches {
					noError(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: fmt.Append(nil, opts.Now()), Value: make([]byte, 20_000)}).FirstErr())
				}
				m, err = Create(ctx, place, client, opts)
				noError(t, err)
			}
			part, err := readSummed(ctx, place, m.ID, m.Topics[0], 0)
			noError(t, err)
			name := objectName(part.TopicID, 0, part.Objects[1])
			switch {
			case tc.missing:
				noError(t, place.Delete(ctx, name))
			case tc.emptied:
				noError(t, place.Put(ctx, name, nil))
			default:
				flip(t, place, name)
			}
			restore := func(as string) error {
				_, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{Rename: map[string]string{topic: topic + as}})
				return err
			}
			counted := &watched{Place: place}
			var to Place = counted
			switch {
			case tc.unnoticed:
			case tc.byRestore:
				wantError(t, restore("-failed"), "corrupt")
			case tc.during:
				to = once(to, "put", "/parts/", func() error { _, _, err := verifyNewest(t, place); return err })
			default:
				expect.That(verifyNewest(t, place)).Is(t, 1, "", nil)
			}
			both := fmt.Sprintf("[[{%s 0 3 5}] [{%[1]s 0 3 5}]", topic)
			if !tc.during && !tc.compacted && !tc.unnoticed {
				expect.That(knownCorrupt(t, place)).Is(t, both+"]")
			}
			if tc.noDeletes {
				to = refusing(to, "delete", "", fs.ErrPermission)
			}
			if tc.trim > 0 {
				noError(t, trimTo(t, client, topic, tc.trim))
			}

			m, err = Create(ctx, to, client, opts)
			puts, _ := counted.counts()
			expect.That(err, puts, m.Whole(), fmt.Sprint(m.Unrepaired)).Is(t, nil, tc.puts, tc.unrepaired == "", "["+tc.unrepaired+"]")
			if tc.unrepaired == "" {
				expect.That(knownCorrupt(t, place), len(verifyAll(t, place))).Is(t, "[[] [] []]", 3)
			} else {
				expect.That(knownCorrupt(t, place)).Is(t, both+" []]")
			}
			noError(t, restore("-copy"))
			compare(t, topic, read(t, client, topic+"-copy", nil), read(t, client, topic, nil))

			m, err = Create(ctx, to, client, opts)
			puts, _ = counted.counts()
			expect.That(err, puts, m.Whole()).Is(t, nil, 0, true)
		})
	}
}

// The newest backup does not use the lost files of the first.
func TestBackupRepairsEarlierBackups(t *testing.T) {
	t.Parallel()
	ctx, c, place := t.Context(), testcluster.Start(t, 1, nil), tempPlace(t)
	client := c.Client()
	opts := CreateOptions{NoGroups: true, Now: ticking()}
	backUp := func(topics ...string) Manifest {
		for _, topic := range topics {
			noError(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: fmt.Append(nil, opts.Now())}).FirstErr())
		}
		m, err := Create(ctx, place, client, opts)
		noError(t, err)
		return m
	}
	expect.That(kadm.NewClient(client).CreateTopic(ctx, 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "keyed")).Is(t, expect.Any, nil)
	first := backUp("keyed", "plain")
	backUp("keyed", "plain")
	keyed, plain := first.Topics[0], first.Topics[1]
	part, err := readSummed(ctx, place, first.ID, keyed, 0)
	noError(t, err)
	noError(t, place.Put(ctx, objectName(keyed.ID, 0, part.Objects[0]), nil))
	noError(t, place.Delete(ctx, partFileName(first.ID, plain.ID, 0, plain.Partitions[0].Part)))

	expect.That(knownCorrupt(t, place)).Is(t, "[[{keyed 0 0 1} {plain 0 0 1}] []]")
	backUp()
	expect.That(knownCorrupt(t, place), len(verifyAll(t, place))).Is(t, "[[] [] []]", 3)
}

func TestListingFindsLostFiles(t *testing.T) {
	inBubble(t, func(t *testing.T, place Place) {
		ctx := t.Context()
		storeBackup(t, place, 1, 0, 1, true)
		storeBackup(t, place, 2, 0, 3, true)
		object := objectAt(t, place, 1)
		data, err := place.Get(ctx, object, maxObject)
		noError(t, err)
		noError(t, place.Put(ctx, object, nil))

		all, err := Describe(ctx, refusing(place, "get", "data/", os.ErrDeadlineExceeded))
		expect.That(err, all[0].Manifest.Whole(), all[1].Manifest.Whole(), isRecorded(t, place, object)).Is(t, nil, true, false, false)
		readOnly := refusing(place, "put", "", fs.ErrPermission)
		expect.That(knownCorrupt(t, readOnly), isRecorded(t, place, object)).Is(t, "[[] [{t 0 1 2}]]", false)
		expect.That(knownCorrupt(t, place), isRecorded(t, place, object)).Is(t, "[[] [{t 0 1 2}]]", true)

		noError(t, place.Put(ctx, object, data))
		expect.That(knownCorrupt(t, place), isRecorded(t, place, object)).Is(t, "[[] []]", false)

		noError(t, place.Delete(ctx, object))
		_, err = Prune(ctx, place, keepOne)
		expect.That(err != nil, isRecorded(t, place, object)).Is(t, true, true)
	})
}

func TestVerifyRecordsOnlyCorruption(t *testing.T) {
	inBubble(t, func(t *testing.T, place Place) {
		storeBackup(t, place, 1, 0, 1, true)
		storeBackup(t, place, 2, 0, 3, true)
		_, _, err := verifyNewest(t, refusing(place, "get", "data/", os.ErrDeadlineExceeded))
		expect.That(err != nil, knownCorrupt(t, place)).Is(t, true, "[[] []]")

		object := objectAt(t, place, 1)
		flip(t, place, object)
		found, notes, err := verifyNewest(t, refusing(place, "put", "", fs.ErrPermission))
		expect.That(found, strings.Contains(notes, "could not record"), err, knownCorrupt(t, place)).Is(t, 1, true, nil, "[[] []]")
		expect.That(verifyNewest(t, place)).Is(t, 1, "", nil)
		expect.That(knownCorrupt(t, place)).Is(t, "[[] [{t 0 1 2}]]")

		// Neither a read error nor a read-only location withdraws the finding.
		flip(t, place, object)
		_, _, err = verifyNewest(t, refusing(place, "get", "data/", os.ErrDeadlineExceeded))
		wantError(t, err, "timeout")
		found, notes, err = verifyNewest(t, refusing(refusing(place, "put", "", fs.ErrPermission), "delete", "", fs.ErrPermission))
		expect.That(found, strings.Contains(notes, "still recorded"), err, isRecorded(t, place, object)).Is(t, 0, true, nil, true)
		expect.That(verifyNewest(t, place)).Is(t, 0, "", nil)
		expect.That(isRecorded(t, place, object)).Is(t, false)

		m, err := Find(t.Context(), place, "")
		noError(t, err)
		flip(t, place, partFileName(m.ID, prunedTopic, 0, m.Topics[0].Partitions[0].Part))
		expect.That(verifyNewest(t, place)).Is(t, 1, "", nil)
		expect.That(knownCorrupt(t, place)).Is(t, "[[] [{t 0 0 3}]]")
	})
}

func TestPruneKeepsTheLastIntactBackup(t *testing.T) {
	inBubble(t, func(t *testing.T, place Place) {
		for n := range 4 {
			storeBackup(t, place, n+1, 0, int64(n+1), true)
		}
		flip(t, place, objectAt(t, place, 2))
		expect.That(verifyNewest(t, place)).Is(t, 1, "", nil)
		expect.That(Prune(t.Context(), place, keepOne)).Is(t, expect.Any, nil)
		all, err := List(t.Context(), place)
		expect.That(err, all[0].ID, knownCorrupt(t, place)).Is(t, nil, day(2).Format(idLayout), "[[] [{t 0 2 3}]]")

		storeBackup(t, place, 5, 3, 5, true)
		expect.That(Prune(t.Context(), place, keepOne)).Is(t, expect.Any, nil)
		isFinding := func(name string) bool { return strings.HasPrefix(name, findingPrefix) }
		expect.That(len(verifyAll(t, place)), slices.ContainsFunc(storedNames(t, place), isFinding)).Is(t, 1, false)
	})
}

// The second backup is the newest whole one unless the finding is right.
func TestFindingRemovesNoBackup(t *testing.T) {
	place := tempPlace(t)
	storeBackup(t, place, 1, 0, 1, true)
	storeBackup(t, place, 2, 0, 2, true)
	flip(t, place, objectAt(t, place, 1))
	expect.That(verifyNewest(t, place)).Is(t, 1, "", nil)
	storeBackup(t, place, 3, 2, 3, true, func(m *Manifest) { m.Deleted = []string{"other"} })
	expect.That(Prune(t.Context(), place, keepOne)).Is(t, expect.Any, nil)
	expect.That(knownCorrupt(t, place)).Is(t, "[[] [{t 0 1 2}] []]")
}

func TestCorruptPartDoesNotStandIn(t *testing.T) {
	ctx, place := t.Context(), tempPlace(t)
	storeBackup(t, place, 1, 0, 2, true)
	flip(t, place, objectAt(t, place, 1))
	expect.That(verifyNewest(t, place)).Is(t, 1, "", nil)
	last, err := Find(ctx, place, "")
	noError(t, err)
	c := creator{place: place, last: &last}
	c.findings, err = listFindings(ctx, place, nil)
	noError(t, err)
	part, from, err := c.earlier(ctx, last.Topics[0], 0)
	expect.That(part == nil, from, err).Is(t, true, "", nil)
}

func FuzzParseFinding(f *testing.F) {
	f.Add(findingName(objectName(prunedTopic, 0, Object{SHA256: sum(nil)})))
	f.Add(findingName(partFileName(day(1).Format(idLayout), prunedTopic, 7, sum(nil))))
	f.Fuzz(func(t *testing.T, name string) {
		if subject, ok := parseFinding(name); ok && (findingName(subject.name) != name || parseFile(name, 1).kind != foreignFile) {
			t.Errorf("%q is about %q", name, subject.name)
		}
	})
}
