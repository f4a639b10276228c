package cmdutil

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// Layers is LayerSettings for a command that takes only some settings from each source, and warns
// of the others. The command line takes precedence, and then the source that was added last.
type Layers struct {
	From Origins

	names  []string
	unset  []*pflag.Flag // not on the command line
	stderr io.Writer
}

// IgnoreFunc returns why a setting is ignored, or "" if it applies.
type IgnoreFunc func(name string) (reason string)

// NewLayers begins with flags that have been parsed.
func NewLayers(flags *pflag.FlagSet, stderr io.Writer) *Layers {
	l := &Layers{From: make(Origins), stderr: stderr}
	flags.VisitAll(func(f *pflag.Flag) {
		l.names, l.From[f.Name] = append(l.names, f.Name), "flag --"+f.Name
		if !f.Changed {
			l.unset, l.From[f.Name] = append(l.unset, f), "default"
		}
	})
	return l
}

// AddFile applies a configuration file, which must exist and be valid.
func (l *Layers) AddFile(file string, ignored IgnoreFunc) error {
	values, err := readConfigFile(file, true)
	errs := []error{err}
	for _, f := range l.unset {
		value, found := values[f.Name]
		origin := value.origin(file)
		if value.empty && ignored(f.Name) == "" {
			markBlank(f, origin)
		}
		if !found || value.empty {
			continue
		}
		if reason := ignored(f.Name); reason != "" {
			output.Warnf(l.stderr, "%s: %s is ignored: %s", origin, f.Name, reason)
			continue
		}
		l.From[f.Name] = origin
		if err := setFromFile(f, value); err != nil {
			errs = append(errs, fmt.Errorf("%s: %s: %w", origin, f.Name, err))
		}
	}
	for _, name := range l.names {
		delete(values, name)
	}
	if err := errors.Join(append(errs, unknownKeys(file, values, l.names)...)...); err != nil {
		return exitcode.Invalid(err)
	}
	return nil
}

// AddEnvironment applies the variables with which check succeeds, and warns of the others.
func (l *Layers) AddEnvironment(ignored IgnoreFunc, check func() error) {
	for _, misspelt := range checkVariables(l.names) {
		output.Warnf(l.stderr, "%v", misspelt)
	}
	var pending []*pflag.Flag
	for _, f := range l.unset {
		if variable(environment(f.Name)) == "" {
			continue
		}
		if reason := ignored(f.Name); reason != "" {
			output.Warnf(l.stderr, "environment %s is ignored: %s", environment(f.Name), reason)
		} else {
			pending = append(pending, f)
		}
	}
	if l.tryVariables(check, pending...) == nil || check() != nil {
		return // the variables are not at fault
	}
	// There are two passes because a value may be valid only with a later one.
	pending = slices.DeleteFunc(pending, func(f *pflag.Flag) bool { return l.tryVariables(check, f) == nil })
	for _, f := range pending {
		if err := l.tryVariables(check, f); err != nil {
			output.Warnf(l.stderr, "environment %s is ignored: %v", environment(f.Name), err)
		}
	}
}

// tryVariables sets all of the flags from the environment, or none.
func (l *Layers) tryVariables(check func() error, flags ...*pflag.Flag) (err error) {
	if len(flags) == 0 {
		return check()
	}
	f := flags[0]
	origin, text := l.From[f.Name], f.Value.String()
	restore := func() error { return f.Value.Set(text) }
	if list, ok := f.Value.(pflag.SliceValue); ok {
		items := list.GetSlice()
		restore = func() error { return list.Replace(items) }
	}
	l.From[f.Name] = "environment " + environment(f.Name)
	if err = setFlag(f, variable(environment(f.Name))); err == nil {
		err = l.tryVariables(check, flags[1:]...)
	}
	if err != nil {
		l.From[f.Name] = origin
		return errors.Join(err, restore())
	}
	return nil
}
