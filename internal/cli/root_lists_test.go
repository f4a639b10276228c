package cli

import (
	"regexp"
	"slices"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
)

func TestListsWithCommasTakeSpaces(t *testing.T) {
	lists := 0
	eachCommand(newRoot(), func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "stringSlice" {
				return
			}
			lists++
			err := f.Value.Set("[a, b c,]")
			got := f.Value.(pflag.SliceValue).GetSlice()
			if err != nil || !slices.Equal(got, []string{"a", "b", "c"}) {
				t.Errorf("%s --%s: got %q, %v", cmd.CommandPath(), f.Name, got, err)
			}
		})
	})
	if lists == 0 {
		t.Error("no flag takes a list")
	}
}

func TestBlankItemsAreRefused(t *testing.T) {
	for _, line := range []string{
		"acl delete --yes --deny User:a --topic=", "acl create --allow User:a --topic t --operation read --host=",
		"acl delete --yes --topic=,", "cluster check --nodes 127.0.0.1:1,", "mirror set m --exclude []",
	} {
		out, errs, code := new(commandCase).typed(t, nil, line+" --brokers 127.0.0.1:1")
		if code != exitcode.Usage || !regexp.MustCompile("is (empty|blank)").MatchString(errs) {
			t.Errorf("%s: exit code %d: %s%s", line, code, out, errs)
		}
	}
}
