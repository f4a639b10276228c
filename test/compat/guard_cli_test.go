//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// command is what a release accepts at one point of its command tree.
type command struct {
	path   []string
	flags  map[string]Flag
	hidden map[string]flagUse
}

// TestCommands walks the release's command tree and asks the current binary for the help
// of each command. A command or flag that is now an alias, hidden or deprecated passes.
func TestCommands(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release, current *version) {
		commands := release.commands(t)
		var lost []string
		flags, hidden := 0, 0
		names := release.source(t).HiddenFlags()
		for _, c := range commands {
			c.hidden = make(map[string]flagUse)
			for _, name := range names {
				if use := release.tryFlag(c.path, "--"+name); use != rejected {
					c.hidden[name] = use
				}
			}
			lost = append(lost, current.lostFrom(c)...)
			flags, hidden = flags+len(c.flags), hidden+len(c.hidden)
		}
		requireAtLeast(t, release, 50, len(commands), "commands")
		requireAtLeast(t, release, 400, flags, "flags")
		requireAtLeast(t, release, len(names), hidden, "hidden flags")
		reportLost(t, release, lost, "Keep the old name working, as an alias or a hidden flag if there is a new one.")
	})
}

// TestFlagDefaults compares the default that the help shows for each flag of each command.
func TestFlagDefaults(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release, current *version) {
		changed, defaults := Facts{}, 0
		for _, c := range release.commands(t) {
			h, _ := current.help(c.path)
			for name, before := range c.flags {
				if before.Default != "" {
					defaults++
				}
				if now, listed := h.Flags[name]; listed && now.Default != before.Default {
					changed.Add("default of raftsman %s --%s: %q -> %q", strings.Join(h.Path, " "), name, before.Default, now.Default)
				}
			}
		}
		requireAtLeast(t, release, 200, defaults, "defaults")
		reportChanged(t, changed.Sorted())
	})
}

// help returns false if there is no such command. cobra then fails, or prints the help of
// the parent.
func (v *version) help(path []string) (Help, bool) {
	out, err := v.runOnce(append(slices.Clone(path), "--help")...)
	h := ParseHelp(string(out))
	return h, err == nil && len(h.Path) >= len(path)
}

func (v *version) commands(t *testing.T) []command {
	return v.commandsAt(t, v.source(t).HiddenCommands(), nil)
}

// commandsAt returns the command at path and all below it, once for each alias.
func (v *version) commandsAt(t *testing.T, hidden, path []string) []command {
	h, ok := v.help(path)
	if !ok {
		return nil
	}
	c := command{path: path, flags: h.Flags}
	all := []command{c}
	for _, alias := range h.Aliases {
		if alias != path[len(path)-1] {
			all = append(all, command{path: append(slices.Clone(path[:len(path)-1]), alias), flags: c.flags})
		}
	}
	for _, name := range h.Commands {
		below := v.commandsAt(t, hidden, append(slices.Clone(path), name))
		if below == nil {
			t.Fatalf("%s lists the command %v %s, but prints no help for it", v.name, path, name)
		}
		all = append(all, below...)
	}
	if len(h.Commands) > 0 {
		for _, name := range hidden {
			all = append(all, v.commandsAt(t, hidden, append(slices.Clone(path), name))...)
		}
	}
	return all
}

// lostFrom returns the parts of a released command that v does not accept.
func (v *version) lostFrom(c command) []string {
	name := strings.Join(append([]string{"raftsman"}, c.path...), " ")
	h, ok := v.help(c.path)
	if !ok {
		return []string{"command " + name}
	}
	lost := Facts{}
	for long, released := range c.flags {
		use := takesValue
		if released.Type == "bool" {
			use = takesNoValue
		}
		now, listed := h.Flags[long]
		switch {
		case listed && now.Type != released.Type:
			lost.Add("flag %s --%s of type %s (now %s)", name, long, released.Type, now.Type)
		case !listed && v.tryFlag(c.path, "--"+long) != use:
			lost.Add("flag %s --%s", name, long)
		case released.Shorthand != "" && now.Shorthand != released.Shorthand && (listed || v.tryFlag(c.path, "-"+released.Shorthand) != use):
			lost.Add("shorthand -%s of %s --%s", released.Shorthand, name, long)
		}
	}
	for long, use := range c.hidden {
		if v.tryFlag(c.path, "--"+long) != use {
			lost.Add("hidden flag %s --%s", name, long)
		}
	}
	return lost.Sorted()
}

type flagUse int

const (
	rejected flagUse = iota
	takesValue
	takesNoValue
)

// tryFlag passes a flag without a value, after --help so that the command never runs.
func (v *version) tryFlag(path []string, flag string) flagUse {
	_, err := v.runOnce(append(slices.Clone(path), "--help", flag)...)
	switch {
	case err == nil:
		return takesNoValue
	case strings.Contains(err.Error(), "needs an argument"):
		return takesValue
	}
	return rejected
}

// setting is an element of `raftsman config print -o json`.
type setting struct {
	Name, Origin string
	Value        any
}

// TestSettings sets each of the release's settings in a configuration file, and then in
// the environment, and checks with `config print` that the value is taken from there.
func TestSettings(t *testing.T) {
	eachRelease(t, func(t *testing.T, release, current *version) {
		defaults, err := release.settings(t, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		released, err := release.acceptedSettings(t, defaults)
		if err != nil {
			t.Fatal(err)
		}
		requireAtLeast(t, release, 100, len(released), "configuration keys and variables")
		now, err := current.acceptedSettings(t, defaults)
		if err != nil {
			t.Fatalf("lost: settings of release %s are rejected; keep accepting them: %v", release.name, err)
		}
		reportLost(t, release, Lost(released, now), "Keep accepting the old name beside the new one.")
	})
}

func (v *version) acceptedSettings(t *testing.T, defaults []setting) (Facts, error) {
	var file strings.Builder
	var env []string
	for _, s := range defaults {
		quoted, err := json.Marshal(s.Value) // JSON is YAML
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(&file, "%s: %s\n", s.Name, quoted)
		if text, ok := s.Value.(string); ok { // an empty variable counts as unset
			env = append(env, "RAFTSMAN_"+strings.ToUpper(strings.ReplaceAll(s.Name, "-", "_"))+"="+text)
		}
	}
	settings, err := v.settings(t, file.String(), nil)
	if err != nil {
		return nil, err
	}
	fromEnv, err := v.settings(t, "", env)
	facts := Facts{}
	for _, s := range append(settings, fromEnv...) {
		if strings.HasPrefix(s.Origin, "file") {
			facts.Add("configuration key %s", s.Name)
		} else if _, variable, ok := strings.Cut(s.Origin, "RAFTSMAN_"); ok {
			facts.Add("environment variable RAFTSMAN_%s", variable)
		}
	}
	return facts, err
}

func (v *version) settings(t *testing.T, config string, env []string) (settings []setting, err error) {
	file := filepath.Join(t.TempDir(), "raftsman.yaml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return nil, err
	}
	out, err := v.run(t.Context(), env, "config", "print", "--config", file, "-o", "json")
	if err != nil {
		return nil, err
	}
	return settings, json.Unmarshal(out, &settings)
}
