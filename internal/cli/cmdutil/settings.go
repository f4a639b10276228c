package cmdutil

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/pkg/node"
)

// A setting comes from its flag, else from RAFTSMAN_<NAME> in the environment,
// else from the configuration file, else from a fallback in the environment that
// operators have set already for etcdctl, else it has its default. In the file a
// key is the flag's name; dashes and underscores are the same.

const DefaultConfigFile = "/etc/raftsman/raftsman.yaml"

// Fallbacks are etcdctl's own variables.
var Fallbacks = map[string]string{
	"etcd-endpoints":     "ETCDCTL_ENDPOINTS",
	"etcd-cacert":        "ETCDCTL_CACERT",
	"etcd-cert":          "ETCDCTL_CERT",
	"etcd-key":           "ETCDCTL_KEY",
	"etcd-user":          "ETCDCTL_USER",
	"etcd-discovery-srv": "ETCDCTL_DISCOVERY_SRV",
}

// Origins says where each setting came from.
type Origins map[string]string

// environment is the variable of a setting.
func environment(name string) string {
	return "RAFTSMAN_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// TrimLineEnd removes what a file with CRLF leaves at the end of a variable.
func TrimLineEnd(value string) string { return strings.TrimRight(value, "\r\n") }

func variable(name string) string { return TrimLineEnd(os.Getenv(name)) }

// isSetting reports whether the environment and the file can set a flag.
func isSetting(f *pflag.Flag) bool {
	if f.Name == "help" || f.Name == HelpAll {
		return false
	}
	return !IsProfileFlag(f.Name) && !isShortcut(f)
}

// LayerSettings fills in what the command line left open. skip names flags that are no
// settings. All that is wrong is reported at once.
func LayerSettings(cmd *cobra.Command, file string, explicit bool, skip ...string) (Origins, error) {
	flagvalue.Wrap(cmd.Flags())
	values, err := readConfigFile(file, explicit)
	errs := []error{err}
	from := make(Origins)
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !isSetting(f) || slices.Contains(skip, f.Name) {
			return
		}
		names = append(names, f.Name)
		env, borrowed := environment(f.Name), Fallbacks[f.Name]
		inFile, isInFile := values[f.Name]
		delete(values, f.Name)
		var err error
		switch {
		case f.Changed:
			from[f.Name] = "flag --" + f.Name
		case variable(env) != "":
			from[f.Name] = "environment " + env
			err = setFlag(f, variable(env))
		case isInFile && !inFile.empty:
			from[f.Name] = inFile.origin(file)
			err = setFromFile(f, inFile)
		case borrowed != "" && variable(borrowed) != "":
			from[f.Name] = "environment " + borrowed
			err = setFlag(f, variable(borrowed))
		default:
			from[f.Name] = "default"
			if isInFile && f.DefValue != "" && f.DefValue != "[]" {
				output.Warnf(cmd.ErrOrStderr(), "file %s line %d: key %q has no value, so its default applies: %s", file, inFile.line, inFile.key, f.DefValue)
			}
		}
		markIfBlank(f, from[f.Name], file, inFile)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s: %w", from[f.Name], f.Name, err))
		}
	})
	errs = append(errs, unknownKeys(file, values, names)...)
	errs = append(errs, checkVariables(names)...)
	if err := errors.Join(errs...); err != nil {
		return nil, exitcode.Invalid(err)
	}
	return from, nil
}

// unknownKeys are what is left of the file, in the order of its lines.
func unknownKeys(file string, left map[string]fileValue, names []string) (errs []error) {
	keys := make([]string, 0, len(left))
	for key := range left {
		keys = append(keys, key)
	}
	sort.Slice(keys, func(i, j int) bool { return left[keys[i]].line < left[keys[j]].line })
	for _, key := range keys {
		msg := fmt.Sprintf("file %s line %d: unknown key %q", file, left[key].line, left[key].key)
		if near := suggest.Nearest(key, names); near != "" {
			msg += fmt.Sprintf("; did you mean %q?", near)
		} else {
			msg += "; raftsman config print lists all keys"
		}
		errs = append(errs, errors.New(msg))
	}
	return errs
}

// setFlag replaces a list as a whole.
func setFlag(f *pflag.Flag, value string) error {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return errors.Join(list.Replace(nil), f.Value.Set(value)) // the error does not quote it, because a URL may have a password
	}
	if err := f.Value.Set(value); err != nil {
		return wrongValue(f, value, err)
	}
	return nil
}

func setFromFile(f *pflag.Flag, v fileValue) error {
	syntax, isList := flagvalue.SyntaxOf(f)
	switch {
	case isList:
		texts, err := syntax.Texts(v.node)
		err = errors.Join(err, setFlag(f, ""))
		for _, text := range texts {
			err = errors.Join(err, f.Value.Set(text))
		}
		return err
	case v.node.Kind == yaml.SequenceNode:
		return errors.New("it must be one value, not a list")
	case v.node.Kind == yaml.MappingNode:
		return errors.New("it must be one value, not a map")
	}
	return setFlag(f, v.node.Value)
}

// wrongValue says why a flag refused a value.
func wrongValue(f *pflag.Flag, value string, cause error) error {
	if errors.As(cause, new(*strconv.NumError)) {
		cause = errors.New("it must be a number")
		if strings.HasSuffix(f.Value.Type(), "Slice") {
			cause = errors.New("it must be whole numbers, separated by commas")
		}
	}
	return fmt.Errorf("%q: %w", value, cause)
}

// Explain says of each wrong setting where it came from.
func Explain(err error, from Origins) error {
	var invalid *node.ConfigError
	if !errors.As(err, &invalid) {
		return err
	}
	var errs []error
	for _, p := range invalid.Problems {
		var problem *node.Problem
		if errors.As(p, &problem) {
			name, _, _ := strings.Cut(strings.TrimPrefix(problem.Flag, "--"), " ")
			origin := from[name]
			if origin == "default" && problem.Value == "" {
				origin = "not set"
			}
			if origin != "" && origin != "flag --"+name {
				p = fmt.Errorf("%s %q (%s): %s", problem.Flag, problem.Value, origin, problem.Remedy)
			}
		}
		errs = append(errs, p)
	}
	return exitcode.Invalid(errors.Join(errs...))
}

// ChooseEtcd settles what etcdctl's variables leave open. Endpoints and a domain
// to find them by exclude each other: what was set for raftsman goes before
// etcdctl's, and of etcdctl's the domain, as there. Its password goes with
// whatever user there is.
func ChooseEtcd(e *node.Etcd, from Origins) {
	borrowed := func(name string) bool { return from[name] == "environment "+Fallbacks[name] }
	if e.DiscoverySRV != "" {
		if from["etcd-endpoints"] == "default" || borrowed("etcd-endpoints") {
			e.Endpoints = nil
		} else if borrowed("etcd-discovery-srv") {
			e.DiscoverySRV = ""
		}
	}
	password := TrimLineEnd(os.Getenv("ETCDCTL_PASSWORD"))
	if password != "" && e.User != "" && e.PasswordFile == "" && !strings.Contains(e.User, ":") {
		e.User += ":" + password
	}
}
