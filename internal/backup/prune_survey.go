package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"
)

// survey is what Prune has found in a place.
type survey struct {
	place           Place
	documents, data map[string]file
	decisions       []Decision
	// garbage is what no kept backup needs. Its data lies below the log start, so no later backup
	// can need it either.
	garbage map[fileKind][]file
	// reusable is the other data that no kept backup needs. A backup that begins may adopt it.
	reusable []file
	// heldBytes is the size of the data that stays only for incomplete backups.
	heldBytes int64
}

// takeSurvey changes nothing. It fails unless it knows all that the kept backups need.
func takeSurvey(ctx context.Context, place Place, opts PruneOptions) (s *survey, err error) {
	s = &survey{place: place, garbage: make(map[fileKind][]file)}
	if s.documents, err = listFiles(ctx, place, "backups/"); err != nil {
		return nil, err
	}
	if s.data, err = listFiles(ctx, place, "data/"); err != nil {
		return nil, err
	}
	all, err := s.readBackups(ctx)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("there is no backup in %s", place)
	}
	s.decisions = opts.decide(slices.CompactFunc(slices.Clone(all), func(a, b Manifest) bool { return a.ID == b.ID }))
	keep := make(map[string]bool)
	for _, d := range s.decisions {
		keep[d.ID] = d.Keep
	}
	for _, f := range s.documents {
		if !keep[f.owner] {
			s.garbage[f.kind] = append(s.garbage[f.kind], f)
		}
	}
	return s, s.classifyData(ctx, slices.DeleteFunc(all, func(m Manifest) bool { return !keep[m.ID] }))
}

func cannotPrune(id string, err error) error {
	return fmt.Errorf("cannot prune while backup %s is unreadable: %w; to give that backup up, delete backups/%s", id, err, id)
}

// readBackups returns the manifests, and the plans that have none, oldest first. A backup that two
// commands have completed has two manifests.
func (s *survey) readBackups(ctx context.Context) (all []Manifest, err error) {
	complete := make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(s.documents)) { // a manifest sorts before its plan
		f := s.documents[name]
		if !f.describesBackup() || f.kind == planFile && complete[f.owner] {
			continue
		}
		complete[f.owner] = f.kind == manifestFile
		m, err := readManifest(ctx, s.place, Listed{ID: f.owner, Complete: complete[f.owner], name: name, sha256: f.documentSum()})
		if err != nil {
			return nil, cannotPrune(f.owner, err)
		}
		all = append(all, m)
	}
	return all, nil
}

func (s *survey) classifyData(ctx context.Context, kept []Manifest) error {
	var needed sync.Map              // names
	copying := make(map[string]bool) // ids of the topics in incomplete backups
	starts := make(map[string]int64) // the lowest log start, by dataPrefix
	for _, m := range kept {
		for _, t := range m.Topics {
			copying[t.ID] = copying[t.ID] || !m.Complete()
			for i, p := range t.Partitions {
				prefix := dataPrefix(t.ID, int32(i))
				if start, ok := starts[prefix]; !ok || p.Start < start {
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
			s.reusable = append(s.reusable, f)
		}
	}
	return nil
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
