package schemacmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/registry/catalog"
	"github.com/raftsman/raftsman/internal/schema"
)

func newList() *cobra.Command {
	var deleted bool
	cmd := &cobra.Command{
		Use: "list [SUBJECT]", Short: "List the subjects with their latest versions, or all versions of one", Args: cobra.MatchAll(atMost(1), optionalSubject),
		Example: "  raftsman schema list\n  raftsman schema list orders-value --deleted",
	}
	cmd.Flags().BoolVar(&deleted, "deleted", false, "include soft-deleted versions")
	return bind(cmd, func(s *session, args []string) error {
		query := url.Values{"format": {"omit"}, "deleted": {fmt.Sprint(deleted)}, "latestOnly": {fmt.Sprint(len(args) == 0)}, "subjectPrefix": args}
		var all []catalog.Version
		if err := s.call(http.MethodGet, "/schemas?"+query.Encode(), nil, &all); err != nil {
			return err
		}
		if len(args) > 0 {
			if all = slices.DeleteFunc(all, func(v catalog.Version) bool { return v.Subject != args[0] }); len(all) == 0 {
				_, err := s.version(args[0], "latest") // for its explanation
				return err
			}
		}
		return output.Render(cmd, s.format, all, func(w io.Writer) {
			output.Heading(w, "SUBJECT", output.Essential("VERSION"), "ID", "TYPE", output.Essential("STATE"))
			for _, v := range all {
				output.Cells(w, v.Subject, v.Version, v.ID, v.Type, map[bool]string{false: "active", true: "deleted"}[v.Deleted])
			}
		})
	})
}

func newDescribe() *cobra.Command {
	var (
		version string
		id      int32
	)
	cmd := &cobra.Command{
		Use: "describe {SUBJECT | --id N}", Aliases: []string{"show"}, Short: "Print a schema", Args: cobra.MatchAll(atMost(1), optionalSubject),
		Long:    "Prints the text of a schema, so that it can be saved as a file. With -o json it also prints the id\nand the references.",
		Example: "  raftsman schema describe orders-value\n  raftsman schema describe orders-value --version 1 -o json",
	}
	cmd.Flags().StringVar(&version, "version", "latest", "version of the subject")
	cmd.Flags().Int32Var(&id, "id", 0, "the id that records name, in place of a subject")
	return bind(cmd, func(s *session, args []string) (err error) {
		var v catalog.Version
		var shown any = &v
		switch {
		case len(args) == 1 && !cmd.Flags().Changed("id"):
			v, err = s.version(args[0], version)
		case len(args) == 0 && id > 0 && !cmd.Flags().Changed("version"):
			shown, err = &v.Schema, s.call(http.MethodGet, fmt.Sprint("/schemas/ids/", id), nil, &v.Schema)
		default:
			return exitcode.Invalid(errors.New("give a subject with an optional --version, or only --id"))
		}
		if err != nil {
			return err
		}
		return s.print(shown, schema.Pretty(catalog.Formats[v.Type], v.Text))
	})
}

// print writes a text in place of a table, which would align its tabs.
func (s *session) print(value any, text string) error {
	if s.format == "json" || s.format == "yaml" {
		return output.Render(s.cmd, s.format, value, nil)
	}
	_, err := fmt.Fprintln(s.cmd.OutOrStdout(), textio.PrintableLines(strings.TrimRight(strings.ReplaceAll(text, "\r\n", "\n"), "\n")))
	return err
}

// difference is the result of raftsman schema diff.
type difference struct {
	Subject string   `json:"subject"`
	From    int      `json:"from"`
	To      int      `json:"to"`
	Lines   []string `json:"lines"`
}

func newDiff() *cobra.Command {
	var from, to string
	cmd := &cobra.Command{
		Use: "diff SUBJECT", Short: "Compare two versions of a subject", Args: subjectArgs(),
		Long:    "Prints the lines of both versions, and marks those that were removed with - and those that were\nadded with +.",
		Example: "  raftsman schema diff orders-value\n  raftsman schema diff orders-value --from 1 --to 3",
	}
	cmd.Flags().StringVar(&from, "from", "", "the earlier version (default: the one before --to)")
	cmd.Flags().StringVar(&to, "to", "latest", "the later version")
	return bind(cmd, func(s *session, args []string) error {
		later, err := s.version(args[0], to)
		if err != nil {
			return err
		}
		if from == "" {
			var numbers []int
			if err := s.call(http.MethodGet, subjectPath(args[0])+"/versions?deleted="+fmt.Sprint(later.Deleted), nil, &numbers); err != nil {
				return err
			}
			at := slices.Index(numbers, later.Version)
			if at < 1 {
				return exitcode.With(exitcode.Refused, fmt.Errorf("%s is the first: raftsman schema describe prints it", later.SubjectVersion))
			}
			from = strconv.Itoa(numbers[at-1])
		}
		earlier, err := s.version(args[0], from)
		if err != nil {
			return err
		}
		d := difference{args[0], earlier.Version, later.Version, catalog.Changes(earlier.Schema, later.Schema)}
		return s.print(d, fmt.Sprintf("--- version %d, id %d\n+++ version %d, id %d\n%s", d.From, earlier.ID, d.To, later.ID, strings.Join(d.Lines, "\n")))
	})
}
