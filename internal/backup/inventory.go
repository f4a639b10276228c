package backup

import (
	"context"
	"path"
	"regexp"
	"strings"

	"golang.org/x/sync/errgroup"
)

// fileKind is the role of a file in the layout.
type fileKind int

const (
	foreignFile fileKind = iota
	planFile
	manifestFile
	partFile
	dataFile
	findingFile   // see findingPrefix; parseFile takes it for a foreign one
	temporaryFile // of an unfinished write; its name is the store's own, even in an encrypted place
)

var layout = map[fileKind]*regexp.Regexp{
	planFile:     regexp.MustCompile(`^backups/[^/]+/plan-[0-9a-f]{64}\.json$`),
	manifestFile: regexp.MustCompile(`^backups/[^/]+/manifest-[0-9a-f]{64}\.json$`),
	partFile:     regexp.MustCompile(`^backups/[^/]+/parts/[0-9a-f-]{36}-\d+-[0-9a-f]{64}\.json$`),
	dataFile:     regexp.MustCompile(`^data/[0-9a-f-]{36}/\d+/\d{20}-[0-9a-f]{64}\.batches$`),
}

// file is an object of any kind in a place.
type file struct {
	name  string
	bytes int64
	kind  fileKind
	owner string // the id of the backup, or of the topic for a dataFile
}

func parseFile(name string, bytes int64) file {
	for kind, pattern := range layout {
		if pattern.MatchString(name) {
			if owner := strings.Split(name, "/")[1]; kind == dataFile || validID(owner) {
				return file{name, bytes, kind, owner}
			}
		}
	}
	return file{name: name, bytes: bytes, kind: foreignFile}
}

// describesBackup is true for a plan or a manifest.
func (f file) describesBackup() bool { return f.kind == planFile || f.kind == manifestFile }

// documentSum is the checksum in the name of a plan, manifest or part.
func (f file) documentSum() string {
	_, sha256, _ := parseDocument(path.Base(f.name))
	return sha256
}

// partKey is that of the partition to which a part or a data object belongs.
func (f file) partKey() string {
	if f.kind == dataFile {
		return f.owner + "-" + path.Base(path.Dir(f.name))
	}
	key, _, _ := parseDocument(path.Base(f.name))
	return key
}

// listFiles returns the files under a prefix by name, without foreign ones.
func listFiles(ctx context.Context, place Place, prefix string) (map[string]file, error) {
	all := make(map[string]file)
	return all, place.List(ctx, prefix, func(name string, bytes int64) error {
		if strings.HasPrefix(name, markerPrefix) || strings.HasSuffix(name, encryptedSuffix) {
			return errNoKey
		}
		if f := parseFile(name, bytes); f.kind != foreignFile {
			all[name] = f
		}
		return nil
	})
}

// parallelCalls is how many calls inParallel runs at once.
const parallelCalls = 8

// inParallel calls do for a few items at a time, until one call fails.
func inParallel[T any](items []T, do func(i int, item T) error) error {
	group, failed := errgroup.WithContext(context.Background())
	group.SetLimit(parallelCalls)
	for i, item := range items {
		if failed.Err() == nil {
			group.Go(func() error { return do(i, item) })
		}
	}
	return group.Wait()
}

// eachPartition calls visit for those of a backup, from several goroutines.
func eachPartition(m *Manifest, visit func(t Topic, index int32) error) error {
	type partitionOf struct {
		topic *Topic
		index int32
	}
	var all []partitionOf
	for _, t := range m.Topics {
		for i := range int32(len(t.Partitions)) {
			all = append(all, partitionOf{&t, i})
		}
	}
	return inParallel(all, func(_ int, p partitionOf) error { return visit(*p.topic, p.index) })
}

// eachPart reads the parts of a complete backup and calls visit from several goroutines.
func eachPart(ctx context.Context, place Place, m *Manifest, visit func(*Part) error) error {
	return eachPartition(m, func(t Topic, index int32) error {
		part, err := readSummed(ctx, place, m.ID, t, index)
		if err != nil {
			return err
		}
		return visit(part)
	})
}

// checkListed returns a *DamageError unless data has all objects of the part.
func (p *Part) checkListed(data map[string]file) error {
	for _, o := range p.Objects {
		if name := objectName(p.TopicID, p.Partition, o); data[name].bytes != o.Bytes {
			return &DamageError{Object: name, Topic: p.Topic, Partition: p.Partition, First: o.First, Next: o.Next, Reason: "it is missing or has the wrong length"}
		}
	}
	return nil
}
