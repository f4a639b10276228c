package recopy

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A File has records as raftsman consume --format json prints them.
type File struct {
	Path    string `json:"path"`
	Kind    string `json:"kind"` // committed, undecided or aborted
	Records int64  `json:"records"`
}

const committed, undecided, aborted = 0, 1, 2

// Only committed records end in .jsonl, so that a wildcard does not produce the others.
var fileKinds = [...]struct{ name, suffix string }{committed: {"committed", ".jsonl"}, undecided: {"undecided", ".undecided"}, aborted: {"aborted", ".aborted"}}

// save durably writes the records that each visits. It reads them twice, because a read of committed
// records would end at the first open transaction. A file gets its name only once it is complete.
func save(ctx context.Context, fsys vfs.FS, dir string, t Target, each func(context.Context, func(*kgo.Record) error) error) (files []File, err error) {
	name := fmt.Sprintf("%s/%d-%s", t.Topic, t.Partition, t.Halt)
	if !filepath.IsLocal(name) {
		return nil, fmt.Errorf("%q is not a valid file name", name)
	}
	name = filepath.Join(dir, name)
	if err := fsys.MkdirAll(filepath.Dir(name)); err != nil {
		return nil, err
	}
	fates := transactions{open: map[int64]int64{}, aborted: map[int64][][2]int64{}}
	if err := each(ctx, fates.learn); err != nil {
		return nil, err
	}
	var out [len(fileKinds)]output
	for i, kind := range fileKinds {
		out[i] = output{File: File{Path: name + kind.suffix, Kind: kind.name}, fs: fsys}
	}
	err = each(ctx, func(r *kgo.Record) error {
		if r.Attrs.IsControl() {
			return nil
		}
		return out[fates.kindOf(r)].write(r)
	})
	for i := range out {
		if out[i].file != nil {
			err, files = out[i].finish(err), append(files, out[i].File)
		}
	}
	if err == nil {
		err = vfs.SyncParents(fsys, name)
	}
	if err != nil {
		return nil, err
	}
	return files, nil
}

// transactions has, by producer id, those that did not commit.
type transactions struct {
	open    map[int64]int64      // the first offset
	aborted map[int64][][2]int64 // the first offset and that of the marker, ascending
}

func (t transactions) learn(r *kgo.Record) error {
	const abortKey, commitKey = "\x00\x00\x00\x00", "\x00\x00\x00\x01"
	switch first, open := t.open[r.ProducerID]; {
	case !r.Attrs.IsControl():
		if r.Attrs.IsTransactional() && !open {
			t.open[r.ProducerID] = r.Offset
		}
	case open && string(r.Key) == abortKey:
		t.aborted[r.ProducerID] = append(t.aborted[r.ProducerID], [2]int64{first, r.Offset})
		delete(t.open, r.ProducerID)
	case string(r.Key) == commitKey:
		delete(t.open, r.ProducerID)
	}
	return nil
}

func (t transactions) kindOf(r *kgo.Record) int {
	if !r.Attrs.IsTransactional() {
		return committed
	}
	if first, open := t.open[r.ProducerID]; open && first <= r.Offset {
		return undecided
	}
	all := t.aborted[r.ProducerID]
	if i := sort.Search(len(all), func(i int) bool { return all[i][1] > r.Offset }); i < len(all) && all[i][0] <= r.Offset {
		return aborted
	}
	return committed
}

// An output is a File that is created with its first record.
type output struct {
	File
	fs        vfs.FS
	temporary string // unique, because two commands may run at once
	file      vfs.File
	buffer    *bufio.Writer
}

func (o *output) write(r *kgo.Record) error {
	if o.file == nil {
		o.temporary = o.Path + "." + rand.Text()[:8] + ".tmp"
		file, err := o.fs.Create(o.temporary)
		if err != nil {
			return err
		}
		o.file, o.buffer = file, bufio.NewWriterSize(io.NewOffsetWriter(file, 0), 256<<10)
	}
	o.Records++
	_, err := o.buffer.Write(schema.AppendLine(o.buffer.AvailableBuffer(), r, [2]schema.Result{}))
	return err
}

// finish syncs and renames the file. After an error, given or its own, it removes the file.
func (o *output) finish(err error) error {
	if err == nil {
		err = errors.Join(o.buffer.Flush(), o.file.Sync())
	}
	if err = errors.Join(err, o.file.Close()); err != nil {
		return errors.Join(err, o.fs.Remove(o.temporary))
	}
	return o.fs.Rename(o.temporary, o.Path)
}
