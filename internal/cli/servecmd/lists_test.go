package servecmd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// listForms are ways to type the items 1 and 2 of the setting KEY. The command line has a flag on each line.
var listForms = []struct{ file, flags, variable string }{
	{file: "KEY:\n  - 1\n  - 2\n"},
	{file: "KEY:\r\n- '1' # first\r\n- \"2\"\r\n-\r\n"},
	{file: "KEY: [1, 2]"},
	{file: "KEY: [1,2,]"},
	{file: `KEY: ["1", '2', ""]`},
	{file: "KEY: 1,2"},
	{file: "KEY: 1, 2"},
	{file: "KEY: 1 , 2,"},
	{file: `KEY: "1, 2"`},
	{file: `KEY: ["1,2"]`},
	{file: "KEY: |\n  1\n  2\n"},
	{file: "KEY: 1,\n  2\n"},
	{flags: "1\n2"},
	{flags: "1,\n2,"},
	{flags: "1,2"},
	{flags: "1, 2"},
	{flags: `"1","2"`},
	{flags: "[1, 2]"},
	{variable: "1,2"},
	{variable: " 1, 2, \r"},
	{variable: "1\n2\n"},
	{variable: `"1,2"`},
	{variable: `"1", "2"`},
	{variable: `'1' '2'`},
	{variable: "[1, 2]"},
	{variable: `["1","2"]`},
}

// A listSample is two items. A form may be refused only with a message that matches remedy.
type listSample struct{ first, second, remedy string }

// listSamples are for the settings that take no addresses.
var listSamples = map[string][]listSample{
	"kafka-listener": {
		{"a=h:1", "b=h:2", "one listener to each"},
		{"a=h:1,advertise=x:1", "b=h:2,mechanisms=PLAIN,OAUTHBEARER", "one listener to each|is an option"},
	},
	"super-users":                 {{"User:a", "Local:b", ""}, {"User:CN=a b,O=c", "User:d", "in quotes"}},
	"oauth-audience":              {{"api://a", "My API", ""}, {"https://example.com/?env=prod", "kafka", ""}},
	"tls-principal-mapping-rules": {{"RULE:^CN=(.*),O=a$/$1/L", "DEFAULT", "use DEFAULT, or RULE"}},
}

var describesList = regexp.MustCompile(`separated by|may be repeated|,\.\.\.|^rules `)

// typeList returns the items that a command has for a setting after the checks of their form.
func typeList(t *testing.T, newCommand func() *cobra.Command, name, file string, flags []string, variable string) ([]string, error) {
	t.Setenv("RAFTSMAN_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_")), variable)
	path := filepath.Join(t.TempDir(), "raftsman.yaml")
	expect.NoError(t, os.WriteFile(path, []byte(file), 0o600))
	cmd := newCommand()
	for _, value := range flags {
		if err := cmd.Flags().Set(name, value); err != nil {
			return nil, err
		}
	}
	if _, err := cmdutil.LayerSettings(cmd, path, true, "config", "output"); err != nil {
		return nil, err
	}
	value := cmd.Flags().Lookup(name).Value
	items := value.(pflag.SliceValue).GetSlice()
	switch name {
	case "kafka-listener":
		_, err := parseListeners(items, 1)
		return items, err
	case "super-users":
		n, _, err := settingsFor(t, "", "--super-users", value.String())
		return items, cmp.Or(err, n.validate())
	case "tls-principal-mapping-rules": // the text stays as it is typed
		_, err := pki.ParseMappingRules(value.String())
		return regexp.MustCompile(`RULE:.*/L|DEFAULT`).FindAllString(value.String(), -1), err
	}
	return items, nil
}

func TestEveryListInEveryForm(t *testing.T) {
	clitest.ClearEnv(t)
	for _, newCommand := range []func() *cobra.Command{NewServe, NewGateway} {
		newCommand().Flags().VisitAll(func(f *pflag.Flag) {
			_, isSlice := f.Value.(pflag.SliceValue)
			if _, isList := flagvalue.SyntaxOf(f); isList {
				t.Run(newCommand().Name()+"/"+f.Name, func(t *testing.T) { testListForms(t, newCommand, f.Name) })
			} else if isSlice || describesList.MatchString(f.Usage) {
				t.Errorf("--%s takes a list: give it a syntax with flagvalue.List", f.Name)
			}
		})
	}
}

func testListForms(t *testing.T, newCommand func() *cobra.Command, name string) {
	samples := listSamples[name]
	if samples == nil {
		samples = append(samples, listSample{"a.example.com:1", "https://b:2", ""})
	}
	for _, s := range samples {
		want, err := typeList(t, newCommand, name, "", []string{s.first, s.second}, "")
		expect.NoError(t, err)
		if !slices.Equal(want, []string{s.first, s.second}) {
			t.Errorf("two flags give %q", want)
		}
		fill := strings.NewReplacer("KEY", name, "1", s.first, "2", s.second).Replace
		for _, form := range listForms {
			flags := strings.FieldsFunc(fill(form.flags), func(c rune) bool { return c == '\n' })
			got, err := typeList(t, newCommand, name, fill(form.file), flags, fill(form.variable))
			explained := err != nil && s.remedy != "" && regexp.MustCompile(s.remedy).MatchString(err.Error())
			if !explained && (err != nil || !slices.Equal(got, want)) {
				t.Errorf("%q: got %q, %v", fill(fmt.Sprint(form)), got, err)
			}
		}
	}
	for _, empty := range []string{"[]", `""`, `[""]`} {
		if got, err := typeList(t, newCommand, name, name+": "+empty, nil, ""); len(got) > 0 || err != nil {
			t.Errorf("%s: got %q, %v", empty, got, err)
		}
	}
}

func TestListsRefuseWhatIsNoItem(t *testing.T) {
	clitest.ClearEnv(t)
	f := func(file, want string) {
		t.Helper()
		n, _, err := settingsFor(t, file)
		if err == nil {
			err = n.validate()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", file, err, want)
		}
	}
	f("seeds: [one=a:1, two=b:1]", `remove "one="`)
	f("http-allowed-hosts: [a, port=1]", `remove "port="`)
	f("http-allowed-hosts:\n  -a\n  -b", `write "- " with a space`)
	f("super-users:\n  - User: a", "line 2 is a map")
	f("seeds:\n  - [a:1]", "not of lists")
	f("seeds: [[::1]:80, a:1]", "IPv6 address in quotes")
	f("seeds: [::1]:80,a:1", "IPv6 address in quotes")
	f("kafka-advertise: outside=h:1", "no name or option")
	f("peer-advertise: a,b:1", "no name or option")
}
