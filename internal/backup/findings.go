package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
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
	intact sync.Map // the names of the listed files that this command has since read or written

	mu       sync.Mutex
	readOnly bool // a finding could not be written
}

func listFindings(ctx context.Context, place Place, note func(string)) (*findings, error) {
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
	return f.listed[name] > 0 && !f.isIntact(name)
}

func (f *findings) isIntact(name string) bool {
	_, intact := f.intact.Load(name)
	return intact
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
	if f.readOnly || f.corrupt(name) {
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
	f.intact.Store(name, true)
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
	affected := make(map[string]bool) // by dataPrefix
	for name := range f.listed {
		if f.corrupt(name) {
			affected[path.Dir(name)+"/"] = true
		}
	}
	if len(affected) == 0 {
		return nil
	}
	return inParallel(slices.DeleteFunc(slices.Clone(backups), func(m *Manifest) bool { return !m.Complete() }), func(_ int, m *Manifest) error {
		for _, t := range m.Topics {
			for i, p := range t.Partitions {
				index := int32(i)
				if !affected[dataPrefix(t.ID, index)] && !f.corrupt(partFileName(m.ID, t.ID, index, p.Part)) {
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

// MarkCorrupt sets Manifest.Corrupt of backups in a place, from what earlier commands have found.
func MarkCorrupt(ctx context.Context, place Place, backups ...*Manifest) error {
	f, err := listFindings(ctx, place, nil)
	if err != nil {
		return err
	}
	return f.mark(ctx, backups...)
}
