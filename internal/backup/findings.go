package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// findingPrefix begins the name of a finding, which says that a data object or part was corrupt or
// missing when it was last read. The rest is that file's name, with "_" for "/". An empty one is withdrawn.
const findingPrefix = "backups/corrupt-"

func findingName(subject string) string { return findingPrefix + strings.ReplaceAll(subject, "/", "_") }

// parseFinding returns the file that a finding is about.
func parseFinding(name string) (subject file, ok bool) {
	flat, ok := strings.CutPrefix(name, findingPrefix)
	if !ok || strings.Contains(flat, "/") {
		return subject, false
	}
	subject = parseFile(strings.ReplaceAll(flat, "_", "/"), 0)
	return subject, subject.kind == dataFile || subject.kind == partFile
}

// findings are those that a place had at one time, and a command's changes of them. They are safe for
// concurrent use.
type findings struct {
	place Place
	note  func(string)
	// listed has the length of each finding by its subject's name. It does not change.
	listed map[string]int64
	// changed says by name whether a file is corrupt, if this command has found that or withdrawn it. It counts
	// even where the place has refused the change.
	changed sync.Map

	mu       sync.Mutex
	readOnly bool // a finding could not be written
}

func listFindings(ctx context.Context, place Place, note func(string)) (*findings, error) {
	if note == nil {
		note = func(string) {}
	}
	f := &findings{place: place, note: note, listed: make(map[string]int64)}
	err := place.List(ctx, "backups/", func(name string, bytes int64) error {
		if subject, ok := parseFinding(name); ok {
			f.listed[subject.name] = bytes
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("look for known corruption in %s: %w", place, err)
	}
	return f, nil
}

// corrupt reports whether a file is known to be corrupt or missing.
func (f *findings) corrupt(name string) bool {
	if corrupt, changed := f.changed.Load(name); changed {
		return corrupt == true
	}
	return f.listed[name] > 0
}

// isIntact reports whether this command has withdrawn a finding.
func (f *findings) isIntact(name string) bool {
	corrupt, _ := f.changed.Load(name)
	return corrupt == false
}

// affectedPartitions returns the partKey of each partition with a corrupt file in any backup.
func (f *findings) affectedPartitions() map[string]bool {
	names := slices.Collect(maps.Keys(f.listed))
	for name := range f.changed.Range {
		names = append(names, name.(string))
	}
	affected := make(map[string]bool)
	for _, name := range names {
		if f.corrupt(name) {
			affected[parseFile(name, 0).partKey()] = true
		}
	}
	return affected
}

// update records the result of reading or writing a whole file, and returns err. Only a *DamageError is
// a finding: other errors say nothing about the file. If the place refuses the change, the user gets a note.
func (f *findings) update(ctx context.Context, name string, err error) error {
	if damage, ok := errors.AsType[*DamageError](err); ok {
		f.record(ctx, name, damage)
	} else if err == nil && f.corrupt(name) {
		f.withdraw(ctx, name)
	}
	return err
}

func (f *findings) record(ctx context.Context, name string, damage *DamageError) {
	f.mu.Lock()
	defer f.mu.Unlock()
	known := f.corrupt(name)
	f.changed.Store(name, true)
	if f.readOnly || known {
		return
	}
	// Another partition's error cancels ctx, and a store that only reads may never respond to a write.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockValidity)
	defer cancel()
	if err := f.place.Put(ctx, findingName(name), []byte(damage.Error()+"\n")); err != nil {
		f.readOnly = true
		f.note(fmt.Sprintf("could not record the corruption, so the next backup may reuse corrupt objects; run raftsman backup verify with write access, or back up to a new location: %v", err))
	}
}

func (f *findings) withdraw(ctx context.Context, name string) {
	f.changed.Store(name, false)
	ctx, cancel := context.WithTimeout(ctx, lockValidity)
	defer cancel()
	if f.place.Delete(ctx, findingName(name)) == nil {
		return
	}
	if err := f.place.Put(ctx, findingName(name), nil); err != nil { // the credentials may only allow writes
		f.note(fmt.Sprintf("an object is intact again, but is still recorded as corrupt; run raftsman backup verify with write access: %v", err))
	}
}

// inPart returns the offsets of a part's objects that are known to be corrupt.
func (f *findings) inPart(p *Part) (all []Gap) {
	for _, o := range p.Objects {
		if f.corrupt(objectName(p.TopicID, p.Partition, o)) {
			all = append(all, Gap{p.Topic, p.Partition, max(o.First, p.Start), o.Next})
		}
	}
	return all
}

// mark sets Manifest.Corrupt of complete backups. It reads only the parts of partitions with a finding.
func (f *findings) mark(ctx context.Context, backups ...*Manifest) error {
	affected := f.affectedPartitions()
	if len(affected) == 0 {
		return nil
	}
	return inParallel(slices.DeleteFunc(slices.Clone(backups), func(m *Manifest) bool { return !m.Complete() }), func(_ int, m *Manifest) error {
		for _, t := range m.Topics {
			for i, p := range t.Partitions {
				index := int32(i)
				if !affected[partKey(t.ID, index)] {
					continue
				}
				switch part, err := readSummed(ctx, f.place, m.ID, t, index); {
				case errors.As(err, new(*DamageError)):
					m.Corrupt = append(m.Corrupt, Gap{t.Name, index, p.Start, p.End})
				case err != nil:
					return err
				default:
					m.Corrupt = append(m.Corrupt, f.inPart(part)...)
				}
			}
		}
		return nil
	})
}

// MarkCorrupt sets Manifest.Corrupt of backups in a place, from what earlier commands have found, and from the
// files that are missing or have the wrong length. It records those if it may write there.
func MarkCorrupt(ctx context.Context, place Place, backups ...*Manifest) error {
	f, err := listFindings(ctx, place, nil)
	if err != nil {
		return err
	}
	if err := f.check(ctx, backups...); err != nil {
		return err
	}
	return f.mark(ctx, backups...)
}
