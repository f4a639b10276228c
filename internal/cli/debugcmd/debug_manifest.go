package debugcmd

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/manifest"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

func newDebugManifest() *cobra.Command {
	var (
		format output.Format
		filter groupFilter
		all    bool
	)
	cmd := &cobra.Command{
		Use:   "manifest FILE-OR-DIR...",
		Short: "Show the manifests of all groups, and where their log is corrupt",
		Long: `Show a log of manifests: the newest snapshot of each raft group, with the segments
that it names (base offset, bytes, crc32c, last offset), the log start, leader
epochs, producers, share groups, what is in tiered storage, and the raft configuration.

A path is a manifest log (….manifests), its directory (DATA-DIR/manifests), or a
data directory.
` + debugHelp,
		Example: `  raftsman debug manifest /var/lib/raftsman
  raftsman debug manifest --topic orders -o yaml /var/lib/raftsman`,
		Args: someArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := filter.load(args); err != nil {
				return err
			}
			d := &manifestDump{e: newEmitter(cmd, format), filter: &filter, all: all}
			for _, path := range args {
				if err := d.readPath(storeIn(path, "manifests")); err != nil {
					return d.e.finish(err)
				}
			}
			return d.e.finish(nil)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "show superseded snapshots too, in the order of the file")
	filter.bind(cmd)
	format.Bind(cmd)
	return cmd
}

type manifestDump struct {
	e      *emitter
	filter *groupFilter
	all    bool
}

// manifestFile is a file and what it holds.
type manifestFile struct {
	File        string `json:"file"`
	Size        int64  `json:"size"`
	ClusterID   string `json:"cluster_id"`
	Node        int32  `json:"node"`
	Incarnation string `json:"incarnation"`
	Records     int    `json:"records"`
	End         int64  `json:"end"`
	Damaged     int    `json:"damaged"`
	Torn        string `json:"torn,omitempty"`
}

func (manifestFile) kind() string { return "file" }

func (f manifestFile) line() string {
	s := fmt.Sprintf("FILE    %s: of cluster %s, node %d, incarnation %s; %s in %d bytes", f.File, output.OrDash(f.ClusterID), f.Node, output.OrDash(f.Incarnation), output.Plural(f.Records, "record", "records"), f.Size)
	if f.Torn != "" {
		s += fmt.Sprintf("; torn at byte %d: %s", f.End, f.Torn)
	}
	return s
}

// snapshotItem is a group's snapshot.
type snapshotItem struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	Group  uint64 `json:"group"`
	label
	Dropped  bool                     `json:"dropped,omitempty"`
	ID       string                   `json:"id,omitempty"`
	Index    uint64                   `json:"index"`
	Term     uint64                   `json:"term"`
	Servers  []string                 `json:"servers,omitempty"`
	Bytes    int                      `json:"bytes"`
	Manifest *partition.Manifest      `json:"manifest,omitempty"`
	Shard    *partition.ShardManifest `json:"shard,omitempty"`   // with the chosen members; Manifest is set if that is one
	Problem  string                   `json:"problem,omitempty"` // the record checks, what it says does not
}

func (snapshotItem) kind() string { return "snapshot" }

func (s snapshotItem) line() string {
	head := fmt.Sprintf("%10d  group %d %s: ", s.Offset, s.Group, s.text())
	if s.Dropped {
		return head + "dropped"
	}
	head += fmt.Sprintf("index %d, term %d, servers %s, %d bytes", s.Index, s.Term, output.OrDash(strings.Join(s.Servers, ",")), s.Bytes)
	if s.Problem != "" {
		return head + "; " + s.Problem
	}
	if s.Shard == nil {
		return manifestLines(head, s.Manifest)
	}
	lines := []string{head + fmt.Sprintf("; shard %d, showing %s, assignment %d/%d",
		s.Shard.Shard, output.Plural(len(s.Shard.Partitions), "partition", "partitions"), s.Shard.Reached[0], s.Shard.Reached[1])}
	for _, m := range s.Shard.Partitions {
		m.Manifest.Reached = s.Shard.Reached
		lines = append(lines, manifestLines(fmt.Sprintf("          slot %d: %s/%d", m.Slot, m.Topic, m.Index), &m.Manifest))
	}
	return strings.Join(lines, "\n")
}

func mirrorLine(s *partition.MirrorState) string {
	line := fmt.Sprintf("mirror of topic id %s: source end %d, source epoch %d, caught up %s, %d offsets missed",
		output.OrDash(s.Source), s.SourceEnd, s.SourceEpoch, output.OrDash(millis(cmp.Or(s.CaughtUp, -1))), s.Missed)
	if s.Generation > 0 {
		line += fmt.Sprintf("; generation %d", s.Generation)
	}
	if s.Sealed {
		line += ", sealed for a switch"
	} else if s.Unverified {
		line += ", not verified against the source"
	}
	if s.Halted != "" {
		line += fmt.Sprintf("; halted: %q", s.Halted)
	}
	if s.Promoted {
		line += fmt.Sprintf("; promoted at offset %d, which aborted %s", s.PromotedAt, output.Plural(s.Aborted, "transaction", "transactions"))
	}
	return line
}

func manifestLines(head string, m *partition.Manifest) string {
	start, tiers := m.Log.Start, []string(nil)
	if m.Tiers != nil {
		start, tiers = m.Tiers.Start, tierLines(m.Tiers)
	}
	lines := []string{head + fmt.Sprintf("; log start %d, next offset %d, leader epoch %d, %s, assignment %d/%d",
		start, m.Log.Next, m.Epoch, output.Plural(len(m.Producers), "producer", "producers"), m.Reached[0], m.Reached[1])}
	lines = append(lines, tiers...)
	if m.Mirror != nil {
		lines = append(lines, "            "+mirrorLine(m.Mirror))
	}
	for _, g := range m.Shares.Groups {
		lines = append(lines, "            share "+g.String())
	}
	for _, seg := range m.Log.Segments {
		line := fmt.Sprintf("            %s  %d bytes, crc32c %08x, last offset %d, newest %s", seg.FileName(), seg.Bytes, seg.CRC, seg.LastOffset, output.OrDash(millis(seg.MaxTimestamp)))
		if seg.DeleteHorizon > 0 {
			line += ", tombstones may go at " + millis(seg.DeleteHorizon)
		}
		lines = append(lines, line)
	}
	if c := m.Log.Compacted; c != (seglog.Compacted{}) {
		lines = append(lines, fmt.Sprintf("            compacted up to offset %d (compaction %d)", c.UpTo, c.Seq))
		if c.Pass > c.Seq {
			lines = append(lines, fmt.Sprintf("            compaction %d was under way, and done below offset %d", c.Pass, c.Done))
		}
	}
	for _, c := range m.Compactions {
		lines = append(lines, fmt.Sprintf("            compaction %d, up to offset %d, was decided %s", c.Seq, c.UpTo, millis(c.Time)))
	}
	if t := m.Transactions; t != nil {
		for _, open := range t.Open {
			lines = append(lines, fmt.Sprintf("            producer %d epoch %d has an open transaction from offset %d, since %s", open.ProducerID, open.Epoch, open.First, millis(open.Since)))
		}
		aborted := int64(len(t.Aborted.Recent))
		for _, run := range t.Aborted.Runs {
			aborted += run.Count
		}
		lines = append(lines, "            "+output.Plural(aborted, "aborted transaction", "aborted transactions"))
	}
	return strings.Join(lines, "\n")
}

// readPath reads one file, or the newest of a directory, which is the one that
// counts.
func (d *manifestDump) readPath(path string) error {
	info, err := offline.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return d.read(path)
	}
	names, err := offline.List(path)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, manifest.Suffix) })
	if len(names) == 0 {
		return fmt.Errorf("%s holds no log of manifests (*%s)", path, manifest.Suffix)
	}
	return d.read(filepath.Join(path, names[len(names)-1]))
}

func (d *manifestDump) read(name string) error {
	newest := make(map[uint64]snapshotItem)
	report, err := manifest.Read(offline, name, manifest.Visitor{
		Record: func(r manifest.Record) error {
			owner, wanted := d.filter.choose(r.Group)
			if !wanted {
				return nil
			}
			s := d.snapshot(name, owner, r)
			if d.all {
				return d.e.emit(s)
			}
			newest[r.Group] = s
			if r.Dropped {
				delete(newest, r.Group)
			}
			return nil
		},
		Damage: func(e *manifest.DamageError) error { return d.e.damage(e.File, e.Offset, e.Reason) },
	})
	if err != nil {
		return err
	}
	for _, group := range slices.Sorted(maps.Keys(newest)) {
		if s := newest[group]; s.Problem != "" {
			d.e.damages++
		}
		if err := d.e.emit(newest[group]); err != nil {
			return err
		}
	}
	return d.e.emit(manifestFile{
		File: report.File, Size: report.Size, ClusterID: report.Identity.ClusterID, Node: report.Identity.NodeID, Incarnation: report.Identity.Incarnation,
		Records: report.Records, End: report.End, Damaged: report.Damaged, Torn: report.Torn,
	})
}

func (d *manifestDump) snapshot(name string, owner label, r manifest.Record) snapshotItem {
	s := snapshotItem{
		File: name, Offset: r.Offset, Group: r.Group, label: owner, Dropped: r.Dropped,
		ID: r.Meta.ID, Index: r.Meta.Index, Term: r.Meta.Term, Bytes: len(r.Payload),
	}
	if r.Dropped {
		return s
	}
	for _, server := range r.Meta.Configuration.Servers {
		s.Servers = append(s.Servers, string(server.ID))
	}
	if shard, err := partition.DecodeShardManifest(r.Payload); err == nil {
		shard.Partitions = slices.DeleteFunc(shard.Partitions, func(m partition.SlotManifest) bool {
			_, wanted := d.filter.choose(r.Group, m.Slot)
			return !wanted
		})
		if s.Shard = &shard; len(shard.Partitions) == 1 {
			s.Manifest = new(shard.Partitions[0].Manifest)
			s.Manifest.Reached = shard.Reached
		}
		return s
	}
	m, err := partition.DecodeManifest(r.Payload)
	if err != nil {
		s.Problem = err.Error()
		return s
	}
	s.Manifest = &m
	return s
}
