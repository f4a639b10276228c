package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// errFilesRemoved means that a backup must start over, for example because it stalled and was pruned.
var errFilesRemoved = errors.New("files that the backup needs were removed or found corrupt meanwhile")

// commit writes the manifest, and withdraws it unless its objects still exist afterwards. A prune
// that takes its lock later sees the manifest, so this is safe even if the backup's own lock has expired.
func (c *creator) commit(ctx context.Context, m *Manifest, planned map[string]int64) error {
	stored, err := readContents(ctx, c.place, m)
	if damage, ok := errors.AsType[*DamageError](err); ok {
		return fmt.Errorf("%w: %s", errFilesRemoved, damage.Object)
	} else if err != nil {
		return err
	}
	m.setGaps(planned, stored.gaps)
	m.Unrepaired, m.Locked = slices.SortedFunc(slices.Values(stored.unrepaired), compareGaps), false
	if err := c.checkFindings(ctx, stored); err != nil {
		return err
	}
	if err := c.checkAfterPrunes(ctx, m, stored); err != nil {
		return err
	}
	sha256, err := putDocument(ctx, c.place, manifestName(m.ID), m)
	if err != nil {
		return err
	}
	if err = c.checkAfterPrunes(ctx, m, stored); errors.Is(err, errFilesRemoved) {
		if failed := c.place.Delete(ctx, manifestName(m.ID)+"-"+sha256+documentSuffix); failed != nil {
			return fmt.Errorf("backup %s cannot be restored (%v), and its manifest cannot be removed: %w; delete backups/%s and back up again", m.ID, err, failed, m.ID)
		}
	}
	return err
}

func (c *creator) checkAfterPrunes(ctx context.Context, m *Manifest, stored contents) error {
	if err := c.locks.awaitPrunes(ctx); err != nil {
		return err
	}
	parts, err := listParts(ctx, c.place, m.ID)
	if err != nil {
		return err
	}
	for key := range m.starts() {
		if parts[key] == "" {
			return fmt.Errorf("%w: part %s", errFilesRemoved, key)
		}
	}
	return stored.check(ctx, c.place)
}

// contents summarises the parts of a backup.
type contents struct {
	gaps, unrepaired []Gap
	// objects are lengths by name. Those of missing partitions are left out, since they cannot be
	// copied again.
	objects map[string]int64
}

func readContents(ctx context.Context, place Place, m *Manifest) (contents, error) {
	var mu sync.Mutex
	all := contents{objects: make(map[string]int64)}
	err := eachPart(ctx, place, m, func(p *Part) error {
		mu.Lock()
		defer mu.Unlock()
		all.gaps = append(all.gaps, p.Gaps...)
		if _, missing := m.missing(p.Topic, p.Partition); !missing {
			all.unrepaired = append(all.unrepaired, p.Unrepaired...)
			for _, o := range p.Objects {
				all.objects[objectName(p.TopicID, p.Partition, o)] = o.Bytes
			}
		}
		return nil
	})
	return all, err
}

// check returns errFilesRemoved unless the place lists all objects.
func (c contents) check(ctx context.Context, place Place) error {
	data, err := listFiles(ctx, place, "data/")
	if err != nil {
		return err
	}
	for name, bytes := range c.objects {
		if data[name].bytes != bytes {
			return fmt.Errorf("%w: %s", errFilesRemoved, name)
		}
	}
	return nil
}
