package debugcmd

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func NewDebug() *cobra.Command {
	return cmdutil.Group("debug", "Inspect a stopped node's files, and collect diagnostics", newDebugWAL(), newDebugSegment(), newDebugManifest(), newDebugBundle())
}

// debugHelp ends the help of each verb.
const debugHelp = `
The command only reads. Stop the node first or use a copy, because a file that is being
written looks torn.

With -o json each item is one JSON object per line, and with -o yaml one document; "kind"
names its type. Output is streamed, so files may be of any size.

Exit codes: 0 intact; 1 corrupt or unreadable; 2 usage. A torn end is not corruption: a
crash leaves one, and it holds nothing that was acknowledged.`

// item is something found; its fields are its JSON names.
type item interface {
	kind() string
	// line is the item in a table; "" leaves it out.
	line() string
}

// emitter prints items as they come.
type emitter struct {
	out     *bufio.Writer
	format  output.Format
	damages int
}

func newEmitter(cmd *cobra.Command, format output.Format) *emitter {
	return &emitter{out: bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10), format: format}
}

func (e *emitter) emit(it item) error {
	if e.format == "table" {
		if line := it.line(); line != "" {
			_, err := fmt.Fprintln(e.out, line)
			return err
		}
		return nil
	}
	doc, err := withKind(it)
	if err != nil {
		return err
	}
	if e.format == "yaml" {
		if _, err := io.WriteString(e.out, "---\n"); err != nil {
			return err
		}
		return output.EncodeYAML(e.out, json.RawMessage(doc))
	}
	_, err = e.out.Write(append(doc, '\n'))
	return err
}

// withKind puts the kind before an item's fields.
func withKind(it item) ([]byte, error) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(it); err != nil {
		return nil, fmt.Errorf("encode as JSON: %w", err)
	}
	fields := bytes.TrimPrefix(bytes.TrimSpace(buf.Bytes()), []byte("{"))
	doc := fmt.Appendf(nil, `{"kind":%q`, it.kind())
	if len(fields) > 1 {
		doc = append(doc, ',')
	}
	return append(doc, fields...), nil
}

// text prints a line in tables only.
func (e *emitter) text(format string, args ...any) error {
	if e.format != "table" {
		return nil
	}
	_, err := fmt.Fprintf(e.out, format+"\n", args...)
	return err
}

// DamageItem is a place where a file is damaged.
type DamageItem struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	Reason string `json:"reason"`
}

func (DamageItem) kind() string { return "damage" }

func (d DamageItem) line() string {
	return fmt.Sprintf("DAMAGE  %s at byte %d: %s", d.File, d.Offset, d.Reason)
}

func (e *emitter) damage(file string, offset int64, reason string) error {
	e.damages++
	return e.emit(DamageItem{file, offset, reason})
}

// finish flushes the output; err is why the reading ended, nil at its end.
func (e *emitter) finish(err error) error {
	err = errors.Join(err, e.out.Flush())
	if err == nil && e.damages > 0 {
		return fmt.Errorf("%s corrupt; see docs/operations/recovery.md", output.Plural(e.damages, "place is", "places are"))
	}
	return err
}

// someArgs wants one path at least.
func someArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return exitcode.Invalid(fmt.Errorf("%s needs a file or a directory; see %s --help", cmd.CommandPath(), cmd.CommandPath()))
	}
	return nil
}

// storeIn returns path, or the store of a data directory that path is.
func storeIn(path, store string) string {
	in := filepath.Join(path, store)
	if info, err := os.Stat(in); err == nil && info.IsDir() {
		return in
	}
	return path
}

// quoteShort shows bytes that people may have written.
func quoteShort(b []byte, limit int) string {
	if b == nil {
		return "null"
	}
	if len(b) <= limit {
		return strconv.Quote(string(b))
	}
	return fmt.Sprintf("%s… (%d bytes)", strconv.Quote(string(b[:limit])), len(b))
}

// offline is the file system of all debug commands.
var offline = vfs.OS
