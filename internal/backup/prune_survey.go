package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// survey is what Prune has found in a place.
type survey struct {
	place           Place
	opts            PruneOptions
	documents, data map[string]file
	decisions       []Decision
	findings        *findings
	// garbage is what no kept backup needs. Its data lies below the log start, so no later backup
	// can need it either.
	garbage map[fileKind][]file
	// reusable are the other files that no kept backup needs. A backup that begins or resumes may adopt them.
	reusable map[fileKind][]file
	// stopped has the ids of the kept plans, and says that no command works on them.
	stopped map[string]bool
	// heldBytes is the size of the data that stays only for incomplete backups.
	heldBytes int64
}

// takeSurvey changes nothing. It fails unless it knows all that the kept backups need.
func takeSurvey(ctx context.Context, place Place, opts PruneOptions) (s *survey, err error) {
	s = &survey{place: place, opts: opts, garbage: make(map[fileKind][]file), reusable: make(map[fileKind][]file), stopped: make(map[string]bool)}
	if s.documents, err = listFiles(ctx, place, "backups/"); err != nil {
		return nil, err
	}
	// A backup counts as absent only if two listings lack it.
	again, err := listFiles(ctx, place, "backups/")
	if err != nil {
		return nil, err
	}
	maps.Copy(s.documents, again)
	// Last, so that it has the objects of every listed manifest.
	if s.data, err = listFiles(ctx, place, "data/"); err != nil {
		return nil, err
	}
	all, err := readBackups(ctx, place, s.documents)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, noBackup(place)
	}
	if err := s.decide(ctx, all); err != nil {
		return nil, err
	}
	keep := make(map[string]bool)
	for _, d := range s.decisions {
		keep[d.ID] = d.Keep
	}
	for _, f := range s.documents {
		if !keep[f.owner] {
			s.garbage[f.kind] = append(s.garbage[f.kind], f)
		}
	}
	if err := s.classifyData(ctx, slices.DeleteFunc(all, func(m Manifest) bool { return !keep[m.ID] })); err != nil {
		return nil, err
	}
	s.classifyFindings()
	return s, s.classifyTemporary(ctx)
}

// decide applies the rules with and without the known corruption. A finding may be outdated, so it only
// ever keeps more backups.
func (s *survey) decide(ctx context.Context, all []Manifest) (err error) {
	if s.findings, err = listFindings(ctx, s.place, nil); err != nil {
		return err
	}
	backups := onePerID(all)
	ifIntact := s.opts.decide(backups)
	marked := make([]*Manifest, len(backups))
	for i := range backups {
		marked[i] = &backups[i]
	}
	if err := s.findings.mark(ctx, marked...); err != nil {
		return err
	}
	s.decisions = s.opts.decide(backups)
	for i, d := range ifIntact {
		if d.Keep && !s.decisions[i].Keep {
			s.decisions[i].Keep, s.decisions[i].Reason = true, "in case the finding of corruption is outdated"
		}
	}
	return nil
}

// onePerID merges the manifests of a backup that two commands have completed. A restore may use either.
func onePerID(all []Manifest) (merged []Manifest) {
	for _, m := range all {
		if last := len(merged) - 1; last < 0 || merged[last].ID != m.ID {
			merged = append(merged, m)
		} else if merged[last].Whole() != m.Whole() {
			if m.Whole() {
				merged[last] = m
			}
			merged[last].GapsUnknown = "its manifests differ"
		}
	}
	return merged
}

// addedDocuments lists the documents that were written since the survey.
func (s *survey) addedDocuments(ctx context.Context) (map[string]file, error) {
	now, err := listFiles(ctx, s.place, "backups/")
	if err != nil {
		return nil, err
	}
	if len(now) == 0 { // the newest backup always stays
		return nil, notListed(s.place, "any backup")
	}
	maps.DeleteFunc(now, func(name string, _ file) bool { return s.documents[name].name != "" })
	return now, nil
}

func noBackup(place Place) error { return fmt.Errorf("there is no backup in %s", place) }

func notListed(place Place, what string) error {
	return fmt.Errorf("the listing of %s is incomplete, since it does not show %s: check the store, and prune again", place, what)
}

func cannotPrune(id string, err error) error {
	return fmt.Errorf("cannot prune while backup %s is unreadable: %w; raftsman backup list and then create repair what the cluster still has; to give that backup up, delete backups/%s", id, err, id)
}

// readBackups returns the manifests, and the plans that have none, oldest first. A backup that two
// commands have completed has two manifests.
func readBackups(ctx context.Context, place Place, documents map[string]file) (all []Manifest, err error) {
	plans := make(map[string]string)
	for name, f := range documents {
		if f.kind == planFile {
			plans[f.owner] = name
		}
	}
	complete := make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(documents)) { // a manifest sorts before its plan
		f := documents[name]
		if !f.describesBackup() || f.kind == planFile && complete[f.owner] {
			continue
		}
		complete[f.owner] = f.kind == manifestFile
		m, err := readWithGaps(ctx, place, Listed{ID: f.owner, Complete: complete[f.owner], name: name, sha256: f.documentSum(), plan: plans[f.owner]})
		if err != nil {
			return nil, cannotPrune(f.owner, err)
		}
		all = append(all, m)
	}
	return all, nil
}

func (s *survey) classifyData(ctx context.Context, kept []Manifest) error {
	var needed sync.Map              // names
	copying := make(map[string]bool) // ids of the topics whose objects stay for incomplete backups
	starts := make(map[string]int64) // the lowest log start of the newest backup and the plans, by dataPrefix
	for _, m := range slices.Backward(kept) {
		if !m.Complete() {
			s.stopped[m.ID] = !s.opts.mayRun(&m)
		}
		for _, t := range m.Topics {
			if !m.Complete() && (!s.stopped[m.ID] || !s.opts.full && s.opts.isFresh(&m)) {
				copying[t.ID] = true
			}
			for i, p := range t.Partitions {
				prefix := dataPrefix(t.ID, int32(i))
				if start, ok := starts[prefix]; !ok || !m.Complete() && p.Start < start {
					starts[prefix] = p.Start
				}
			}
		}
		if !m.Complete() {
			continue
		}
		err := eachPart(ctx, s.place, &m, func(p *Part) error {
			for _, o := range p.Objects {
				needed.Store(objectName(p.TopicID, p.Partition, o), true)
			}
			return p.checkListed(s.data)
		})
		if err != nil {
			return cannotPrune(m.ID, err)
		}
	}
	for name, f := range s.documents {
		if f.kind == partFile && s.stopped[f.owner] && !copying[path.Base(name)[:topicIDLength]] {
			s.reusable[partFile] = append(s.reusable[partFile], f)
		}
	}
	ends, err := s.objectEnds(ctx)
	if err != nil {
		return err
	}
	for name, f := range s.data {
		_, isNeeded := needed.Load(name)
		switch end, known := ends[name]; {
		case isNeeded:
		case known && end <= starts[path.Dir(name)+"/"]:
			s.garbage[dataFile] = append(s.garbage[dataFile], f)
		case copying[f.owner]:
			s.heldBytes += f.bytes
		default:
			s.reusable[dataFile] = append(s.reusable[dataFile], f)
		}
	}
	return nil
}

// classifyFindings finds those that are withdrawn, or about a file that will be gone. Each file that a kept
// backup needs is listed by now. A reusable file may stay, so its finding is left to the next prune.
func (s *survey) classifyFindings() {
	removed := make(map[string]bool)
	for _, f := range slices.Concat(s.garbage[dataFile], s.garbage[partFile]) {
		removed[f.name] = true
	}
	for name, bytes := range s.findings.listed {
		if bytes == 0 || removed[name] || s.data[name].name == "" && s.documents[name].name == "" {
			s.garbage[findingFile] = append(s.garbage[findingFile], file{name: findingName(name), bytes: bytes, kind: findingFile})
		}
	}
}

// classifyTemporary finds the files of unfinished writes.
func (s *survey) classifyTemporary(ctx context.Context) error {
	running := slices.Contains(slices.Collect(maps.Values(s.stopped)), false)
	collect := func(name, object string, info fs.FileInfo) {
		switch f := (file{name: name, bytes: info.Size(), kind: temporaryFile}); {
		case parseFile(strings.TrimSuffix(object, encryptedSuffix), 0).kind == foreignFile:
		case s.opts.Now.Sub(info.ModTime()) > s.opts.AbandonedAfter:
			s.garbage[f.kind] = append(s.garbage[f.kind], f)
		case s.opts.full && !running:
			s.reusable[f.kind] = append(s.reusable[f.kind], f)
		}
	}
	store := storeOf(s.place)
	return errors.Join(objstore.ListUnfinished(ctx, store, "backups/", collect), objstore.ListUnfinished(ctx, store, "data/", collect))
}

// objectEnds returns Object.Next by name, from those of the parts to remove that are readable.
func (s *survey) objectEnds(ctx context.Context) (map[string]int64, error) {
	var mu sync.Mutex
	ends := make(map[string]int64)
	return ends, inParallel(s.garbage[partFile], func(_ int, f file) error {
		b, err := getNamed(ctx, s.place, f.name, f.documentSum(), maxDocument)
		if err != nil && !errors.As(err, new(*DamageError)) {
			return err
		}
		if p, err := DecodePart(b); err == nil {
			mu.Lock()
			defer mu.Unlock()
			for _, o := range p.Objects {
				ends[objectName(p.TopicID, p.Partition, o)] = o.Next
			}
		}
		return nil
	})
}
