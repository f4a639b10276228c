package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const prunedTopic = "11111111-1111-4111-8111-111111111111"

func day(n int) time.Time { return time.Date(2020, 1, n, 0, 0, 0, 0, time.UTC) }

// storeBackup writes the backup of a day, with an object for each offset. Like Create in every
// release, it writes the plan first and adopts the objects that exist.
func storeBackup(t *testing.T, place Place, n int, start, end int64, complete bool, changes ...func(*Manifest)) {
	t.Helper()
	ctx := t.Context()
	partitions := []Partition{{Start: start, End: end}}
	m := Manifest{Format: Format, ID: day(n).Format(idLayout), Created: day(n), ClusterID: "c",
		Topics: []Topic{{Name: "t", ID: prunedTopic, ReplicationFactor: 1, Partitions: partitions}}}
	for _, change := range changes {
		change(&m)
	}
	_, err := putDocument(ctx, place, planName(m.ID), m)
	noError(t, err)
	have, err := listFiles(ctx, place, "data/")
	noError(t, err)
	part := Part{Format: Format, Topic: "t", TopicID: prunedTopic, Start: start, End: end}
	for offset := start; offset < end; offset++ {
		data := encoded(offset, 1, 10)
		o, err := describe(data)
		noError(t, err)
		if name := objectName(prunedTopic, 0, o); have[name].bytes == 0 {
			noError(t, place.Put(ctx, name, data))
		}
		part.Objects = append(part.Objects, o)
	}
	partitions[0] = part.totals()
	partitions[0].Part, err = putDocument(ctx, place, partName(m.ID, prunedTopic, 0), part)
	if noError(t, err); complete {
		m.Completed = m.Created
		_, err = putDocument(ctx, place, manifestName(m.ID), m)
		noError(t, err)
	}
}

// storeHistory leaves offset 0 to an expired backup, and offset 3 to an abandoned one.
func storeHistory(t *testing.T, place Place) {
	storeBackup(t, place, 1, 0, 2, true)
	storeBackup(t, place, 2, 1, 4, false)
	storeBackup(t, place, 3, 1, 3, true)
}

var keepOne = PruneOptions{KeepLast: 1, AbandonedAfter: DefaultAbandonedAfter, Now: day(10)}

// verifyAll returns the complete backups, which must be whole.
func verifyAll(t *testing.T, place Place) (complete []Manifest) {
	t.Helper()
	all, err := Describe(t.Context(), place)
	noError(t, err)
	for _, l := range all {
		if noError(t, l.Err); l.Complete {
			noError(t, Verify(t.Context(), place, *l.Manifest, VerifyOptions{Damage: func(d *DamageError) { t.Errorf("backup %s: %v", l.ID, d) }}))
			complete = append(complete, *l.Manifest)
		}
	}
	return complete
}

// storedNames lists a place as its store sees it.
func storedNames(t *testing.T, place Place) (names []string) {
	if e, ok := place.(*encrypted); ok {
		place = e.inner
	}
	for _, prefix := range []string{"backups/", "data/"} {
		noError(t, place.List(t.Context(), prefix, func(name string, _ int64) error { names = append(names, name); return nil }))
	}
	return names
}

// stepped is a Place that does one operation at a time, unless before fails. Locks are exempt.
type stepped struct {
	Place
	mu     sync.Mutex
	before func() error
}

func (s *stepped) step(name string, do func() error) error {
	if strings.HasPrefix(name, locksPrefix) {
		return do()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.before(); err != nil {
		return err
	}
	return do()
}

func (s *stepped) Put(ctx context.Context, name string, data []byte) error {
	return s.step(name, func() error { return s.Place.Put(ctx, name, data) })
}

func (s *stepped) Delete(ctx context.Context, name string) error {
	return s.step(name, func() error { return s.Place.Delete(ctx, name) })
}

func (s *stepped) List(ctx context.Context, prefix string, each func(string, int64) error) error {
	return s.step(prefix, func() error { return s.Place.List(ctx, prefix, each) })
}

func TestPruneKilledAtEveryStep(t *testing.T) {
	t.Parallel()
	s3, err := Open("s3://backups/prefix", s3Server(t, "backups"))
	noError(t, err)
	for _, place := range []Place{tempPlace(t), s3, newEncrypted(t, t.TempDir(), PlaceOptions{})} {
		for _, foreign := range []string{"backups/" + day(1).Format(idLayout) + "/notes.json", dataPrefix(prunedTopic, 0) + "other.batches"} {
			noError(t, place.Put(t.Context(), foreign, []byte("x")))
		}
		storeBackup(t, place, 3, 1, 3, true)
		want := storedNames(t, place)
		for steps, killed := 0, true; killed; steps++ {
			storeHistory(t, place)
			_, err := Prune(t.Context(), &stepped{Place: place, before: fails(steps)}, keepOne)
			verifyAll(t, place)
			if killed = errors.Is(err, errInterrupted); killed {
				_, err = Prune(t.Context(), place, keepOne)
			}
			if got := storedNames(t, place); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s, killed after %d steps: %v\ngot  %q\nwant %q", place, steps, err, got, want)
			}
		}
	}
}

// An older release ignores the lock. Its backup is unharmed, or prune names it.
func TestBackupBeginsAtEveryStepOfPrune(t *testing.T) {
	t.Parallel()
	for _, complete := range []bool{false, true} {
		harmed := 0
		for at := 1; ; at++ {
			place, step, opts, said := tempPlace(t), 0, keepOne, ""
			opts.Note = func(text string) { said += text }
			storeHistory(t, place)
			_, failed := Prune(t.Context(), &stepped{Place: place, before: func() error {
				if step++; step == at {
					storeBackup(t, place, 4, 1, 5, complete)
				}
				return nil
			}}, opts)
			if step < at {
				break
			}
			if countFiles(t, place, "data/") == 4 {
				noError(t, failed)
				verifyAll(t, place)
			} else if harmed++; (failed != nil) != complete || !strings.Contains(fmt.Sprint(said, failed), day(4).Format(idLayout)) {
				t.Errorf("step %d: prune said %q, %v", at, said, failed)
			}
		}
		if harmed > 1 {
			t.Errorf("harmed at %d steps, want only the one between the last check and the deletion", harmed)
		}
	}
}

func TestPruneRules(t *testing.T) {
	all := make([]Manifest, 8)
	for i := range all {
		all[i].Created, all[i].Completed = day(i+1), day(i+1)
	}
	all[0].ClusterID, all[1].Selection = "other", []string{"t"}
	all[4].Completed, all[4].Missing, all[7].Completed = time.Time{}, []Missing{{}}, time.Time{}
	for want, opts := range map[string]PruneOptions{
		"kk----kk": {KeepWithin: time.Hour},
		"kk---kkk": {KeepLast: 2},
		"kk-k-kkk": {KeepLast: 1, KeepWithin: 6 * 24 * time.Hour},
		"kk-kk-kk": {KeepLast: 1, AbandonedAfter: 5 * 24 * time.Hour},
	} {
		opts.Now = day(10)
		for i, d := range opts.decide(all) {
			if d.Keep != (want[i] == 'k') {
				t.Errorf("%s: backup %d: %+v", want, i, d)
			}
		}
	}
}

func TestPruneKeepsWhatNewerBackupsLack(t *testing.T) {
	full := Manifest{Completed: day(1), Security: []byte("{}")}
	for what, change := range map[string]func(*Manifest){
		"a partition":     func(m *Manifest) { m.Missing = []Missing{{}} },
		"a topic":         func(m *Manifest) { m.LeftOut = []string{"t"} },
		"records":         func(m *Manifest) { m.Gaps = []Gap{{}} },
		"a deleted topic": func(m *Manifest) { m.Deleted = []string{"t"} },
		"its plan":        func(m *Manifest) { m.GapsUnknown = "why" },
		"groups":          func(m *Manifest) { m.NoGroups = true },
		"security":        func(m *Manifest) { m.Security = nil },
	} {
		newest := full
		change(&newest)
		if d := keepOne.decide([]Manifest{full, full, newest}); d[0].Keep || !d[1].Keep || !d[2].Keep {
			t.Errorf("the newest lacks %s: %+v", what, d)
		}
	}
}

func TestPruneRefuses(t *testing.T) {
	ctx := t.Context()
	for says, spoil := range map[string]func(Place) error{
		"run a newer one": func(p Place) error {
			_, err := putDocument(ctx, p, manifestName(day(2).Format(idLayout)), Manifest{Format: 99})
			return err
		},
		"SHA-256":    func(p Place) error { return p.Put(ctx, storedNames(t, p)[0], []byte("x")) },
		"is missing": func(p Place) error { names := storedNames(t, p); return p.Delete(ctx, names[len(names)-2]) },
		"--key-file": func(p Place) error { name, data := newKey(t).marker(); return p.Put(ctx, name, data) },
	} {
		place := tempPlace(t)
		storeHistory(t, place)
		noError(t, spoil(place))
		before := storedNames(t, place)
		_, err := Prune(ctx, place, keepOne)
		after := slices.DeleteFunc(storedNames(t, place), func(name string) bool { return strings.HasPrefix(name, findingPrefix) })
		if wantError(t, err, says); !slices.Equal(before, after) {
			t.Errorf("%s: files were removed", says)
		}
	}
}

func TestPruneDryRunWarnsInAReadOnlyDirectory(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root may write anywhere")
	}
	place, opts := tempPlace(t), keepOne
	storeHistory(t, place)
	dir := filepath.Join(place.String(), "backups", day(1).Format(idLayout))
	noError(t, os.Chmod(dir, 0o500))
	defer os.Chmod(dir, 0o700)
	for _, opts.DryRun = range []bool{true, false} {
		warned := false
		opts.Note = func(text string) { warned = warned || strings.Contains(text, "prune would fail") }
		done, err := Prune(t.Context(), place, opts)
		if (err == nil) != opts.DryRun || warned != opts.DryRun || len(done.Backups) != 3 {
			t.Errorf("%+v, %v, warned %t", done, err, warned)
		}
	}
}

func TestPruneDryRunAndTemporaryFiles(t *testing.T) {
	place := tempPlace(t)
	storeHistory(t, place)
	names := storedNames(t, place)
	for name, written := range map[string]time.Time{names[0]: day(1), names[len(names)-1]: keepOne.Now, "data/foreign": day(1)} {
		path := filepath.Join(place.String(), name+".tmp")
		noError(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, written, written)))
	}
	opts := keepOne
	for _, opts.DryRun = range []bool{true, false} {
		done, err := Prune(t.Context(), place, opts)
		if err != nil || done.Files != 8 { // five documents, two objects and the first temporary file
			t.Errorf("%+v, %v", done, err)
		}
	}
	if left, err := os.ReadDir(filepath.Join(place.String(), "backups")); err != nil || len(left) != 1 || !strings.HasPrefix(left[0].Name(), "20200103") {
		t.Errorf("directories %v, %v", left, err)
	}
}
