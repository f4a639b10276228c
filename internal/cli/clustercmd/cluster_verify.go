package clustercmd

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/replica/integrity"
)

// Exit codes of cluster verify.
const (
	exitDifferences = 3
	exitIncomplete  = 4
)

// verifyReport is what cluster verify shows.
type verifyReport struct {
	integrity.VerifyProgress
	Complete    bool                   `json:"complete"` // all of every replica was compared
	Differences []integrity.Difference `json:"differences"`
	NotListed   int                    `json:"differences_not_listed"` // there were too many
	Remaining   int                    `json:"differences_remaining"`  // that were not repaired
	Incomplete  []integrity.Incomplete `json:"incomplete"`
	unnamedReport
	DataSkipped bool `json:"object_data_skipped,omitempty"`
}

const (
	maxVerifyLine  = 4 << 20 // bytes of one line of a node's answer
	MaxDifferences = 1000    // that are listed; the rest are counted
)

func newClusterVerify() *cobra.Command {
	var (
		to     cmdutil.HTTPFlags
		format output.Format
		opts   integrity.VerifyOptions
		quiet  bool
	)
	cmd := &cobra.Command{
		Use:   "verify [TOPIC...]",
		Short: "Compare the replicas of all partitions and find corruption",
		Long: `Compares the replicas of all partitions, or of the named topics: the stored batches in
the range that all replicas have, and the checksums of batches and segments. The cluster
stays in service. Each difference has one of these kinds:

damage      A checksum shows that a copy is corrupt. --repair fetches the segment from
            another replica and accepts it only if it has the expected checksum. The
            corrupt file is kept in the replica's damaged/ directory.
divergence  Copies differ although their checksums are valid. Nothing is changed.
unreadable  A batch is stored as its producer sent it, and consumers can't decode it.
            See docs/operations/recovery.md.

The node also downloads every object in tiered storage, at --rate, and reports the kinds
object-missing and object-corrupt. --skip-object-data avoids most of that transfer, but
does not find changed bytes in records. Objects that no partition refers to are listed
as unnamed, and are not a failure. --repair uploads the segments of missing and corrupt
objects again if they are still local.

Exit codes: 0 no differences, or all were repaired; 3 differences remain; 4 no
differences, but a replica or the store could not be checked in full; 1 failed; 2 usage.`,
		Example: `  raftsman cluster verify
  raftsman cluster verify orders --repair
  raftsman cluster verify --skip-object-data
  raftsman cluster verify --rate 8388608 -o json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if opts.Rate < 0 {
				return exitcode.Invalid(errors.New("--rate is bytes per second, or 0 for no limit"))
			}
			opts.Topics = args
			report, err := runVerify(cmd, &to, opts, quiet)
			if err != nil {
				return err
			}
			if err := output.Render(cmd, format, report, report.table); err != nil {
				return err
			}
			return report.verdict()
		},
	}
	cmd.Flags().Int64Var(&opts.Rate, "rate", 64<<20, "maximum bytes per second that each node reads; 0: no limit")
	flagvalue.Sizes(cmd.Flags(), "rate")
	cmd.Flags().BoolVar(&opts.Repair, "repair", false, "repair corrupt segments from another replica, and upload lost objects again")
	cmd.Flags().BoolVar(&opts.SkipObjectData, "skip-object-data", false, "in tiered storage, check only indexes and lengths, and download no records")
	cmd.Flags().BoolVar(&quiet, "quiet", false, "show no progress")
	to.Bind(cmd)
	format.Bind(cmd)
	cmd.ValidArgsFunction = to.CompleteTopics
	return cmd
}

func runVerify(cmd *cobra.Command, to *cmdutil.HTTPFlags, opts integrity.VerifyOptions, quiet bool) (*verifyReport, error) {
	body, err := json.Marshal(opts)
	if err != nil {
		return nil, err
	}
	resp, err := postStreaming(to, cmd, "/cluster/verify", body)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096)) // what there is of a reason
		var said httpapi.Error
		_ = json.Unmarshal(text, &said) // some reasons are plain text
		return nil, fmt.Errorf("POST /cluster/verify: %s: %s", resp.Status, cmp.Or(said.Text, output.FirstLine(text)))
	}
	report := &verifyReport{Differences: []integrity.Difference{}, Incomplete: []integrity.Incomplete{}, DataSkipped: opts.SkipObjectData}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxVerifyLine)
	for lines.Scan() {
		var e integrity.VerifyEvent
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return nil, fmt.Errorf("POST /cluster/verify: not what a raftsman node answers; is --http right? %w", err)
		}
		switch {
		case e.Error != "":
			return nil, errors.New(e.Error)
		case e.Difference != nil:
			report.add(*e.Difference)
		case e.Incomplete != nil:
			report.Incomplete = append(report.Incomplete, *e.Incomplete)
		case e.Unnamed != nil:
			report.addUnnamed(*e.Unnamed)
		case e.Progress != nil && !quiet:
			p := e.Progress
			fmt.Fprintf(cmd.ErrOrStderr(), "%d of %s verified, %d batches, %d MiB read, %s so far\n",
				p.Partitions, output.Plural(p.Of, "partition", "partitions"), p.Batches, (p.Bytes+p.ObjectBytes)>>20, output.Plural(len(report.Differences)+report.NotListed, "difference", "differences"))
		case e.Done != nil:
			report.VerifyProgress, report.Complete = *e.Done, len(report.Incomplete) == 0
			return report, nil
		}
	}
	return nil, fmt.Errorf("the node stopped before the verification finished: %w", cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
}

func (r *verifyReport) add(d integrity.Difference) {
	if !d.Repaired {
		r.Remaining++
	}
	if len(r.Differences) == MaxDifferences {
		r.NotListed++
		return
	}
	r.Differences = append(r.Differences, d)
}

// verdict is the error, with its exit code, that a report amounts to.
func (r *verifyReport) verdict() error {
	switch {
	case r.Remaining > 0:
		return exitcode.With(exitDifferences, errors.New(output.Plural(r.Remaining, "difference remains", "differences remain")))
	case !r.Complete:
		return exitcode.With(exitIncomplete, fmt.Errorf("not everything could be compared: %s", output.Plural(len(r.Incomplete), "gap", "gaps")))
	}
	return nil
}

func (r *verifyReport) table(w io.Writer) {
	output.Cells(w, "partitions", r.Partitions)
	output.Cells(w, "replicas", r.Replicas)
	output.Cells(w, "batches", r.Batches)
	output.Cells(w, "bytes read", r.Bytes)
	if r.Objects > 0 {
		objects := fmt.Sprint(r.Objects)
		if r.DataSkipped {
			objects += " (indexes and lengths only)"
		}
		output.Cells(w, "objects", objects)
		output.Cells(w, "bytes downloaded", r.ObjectBytes)
	}
	output.Cells(w, "differences", len(r.Differences)+r.NotListed)
	if local := slices.DeleteFunc(slices.Clone(r.Differences), isObject); len(local) > 0 {
		fmt.Fprintln(w)
		output.Heading(w, "PARTITION", "OFFSETS", output.Essential("KIND"), output.Essential("NODE"), output.Minor("REPLICA"), output.Essential("COPY"), output.Minor("FILE"), output.Minor("BYTE"), output.Essential("REPAIR"), "REASON")
		for _, d := range local {
			for _, c := range d.Copies {
				output.Cells(w, fmt.Sprintf("%s/%d", d.Topic, d.Partition), fmt.Sprintf("%d-%d", d.Offset, d.Last), d.Kind,
					c.Node, c.Replica, c.State, output.OrDash(c.File), c.Pos, output.OrDash(c.Repair), output.OrDash(about(c)))
			}
		}
	}
	lostObjects(w, r.Differences)
	if r.NotListed > 0 {
		fmt.Fprintf(w, "and %d more\n", r.NotListed)
	}
	if len(r.Incomplete) > 0 {
		fmt.Fprintln(w)
		output.Heading(w, "NOT COMPARED", "NODE", "REPLICA", output.Essential("REASON"))
		for _, i := range r.Incomplete {
			name := output.OrDash(i.Topic)
			if i.Partition >= 0 {
				name = fmt.Sprintf("%s/%d", i.Topic, i.Partition)
			}
			output.Cells(w, name, i.Node, i.Replica, i.Reason)
		}
	}
	r.unnamedTable(w)
}

// about says what is wrong with a copy, or what it is.
func about(c integrity.Copy) string {
	if c.Reason != "" || c.State != integrity.CopyIntact {
		return c.Reason
	}
	return fmt.Sprintf("%d bytes, crc32c %08x, leader epoch %d", c.Bytes, c.CRC, c.Epoch)
}

// postStreaming sends JSON to the first node that can be reached. The answer may take any
// time.
func postStreaming(h *cmdutil.HTTPFlags, cmd *cobra.Command, path string, body []byte) (*http.Response, error) {
	addrs, err := h.MajorityFirst(cmd)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, addr := range addrs {
		resp, err := postStreamingTo(cmd, addr, path, body)
		if err == nil {
			return resp, nil
		}
		if errs = append(errs, err); cmd.Context().Err() != nil {
			break
		}
	}
	return nil, errors.Join(errs...)
}

func postStreamingTo(cmd *cobra.Command, addr, path string, body []byte) (*http.Response, error) {
	nodes, err := cmdutil.Nodes(cmd.Context())
	if err != nil {
		return nil, err
	}
	resp, err := nodes.Open(cmd.Context(), adminclient.Request{Method: http.MethodPost, Addr: addr, Path: path, Body: body})
	switch {
	case errors.As(err, new(adminclient.AddressError)):
		err = exitcode.Invalid(fmt.Errorf("--http: %w", err))
	case err != nil && !errors.Is(err, context.Canceled):
		err = fmt.Errorf("can't reach the node at %s: %w; is it running, and is --http right?", addr, err)
	}
	return resp, err
}
