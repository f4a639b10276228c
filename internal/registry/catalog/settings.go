package catalog

import (
	"cmp"
	"slices"
	"strings"
)

// A Setting belongs to a subject, or with the subject "" to the whole registry.
type Setting string

// The settings, as their keys and routes name them.
const (
	Config Setting = "config" // the compatibility level
	Mode   Setting = "mode"
)

// The modes.
const (
	ReadWrite = "READWRITE"
	ReadOnly  = "READONLY"
	Importing = "IMPORT"
	// readOnlyOverride, set for the registry, takes precedence over the subjects' modes.
	readOnlyOverride = "READONLY_OVERRIDE"
)

// Values returns what a setting can be. The first is the default.
func (s Setting) Values() []string {
	if s == Mode {
		return []string{ReadWrite, ReadOnly, readOnlyOverride, Importing}
	}
	return []string{"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"}
}

func (s Setting) key(subject string) string { return string(s) + "/" + subject }

// Setting returns the value that is in effect for a subject, and the one that is set for it, or "".
func (v View) Setting(s Setting, subject string) (effective, own string) {
	v.c.mu.RLock()
	defer v.c.mu.RUnlock()
	own, global := v.c.settings[s.key(subject)], v.c.settings[s.key("")]
	if global == readOnlyOverride {
		return global, own
	}
	return cmp.Or(own, global, s.Values()[0]), own
}

// Set changes a setting, or with the value "" removes it. Import mode needs force if there are versions.
func (v View) Set(s Setting, subject, value string, force bool) ([]Record, error) {
	if value != "" && !slices.Contains(s.Values(), value) {
		code := map[Setting]int{Config: InvalidConfig, Mode: InvalidMode}[s]
		return nil, Errorf(code, "%.40q is none of %s", value, strings.Join(s.Values(), ", "))
	}
	if _, own := v.Setting(s, subject); own == value {
		return nil, nil
	}
	if err := v.checkWritable(subject); err != nil && s == Config {
		return nil, err
	}
	if value == Importing && !force && v.hasVersions(subject) {
		return nil, Errorf(NotPermitted, "there are schemas already: add force=true to import beside them")
	}
	if value == "" {
		return []Record{{Key: []byte(s.key(subject))}}, nil
	}
	records := []Record{newRecord(s.key(subject), stored{Value: value})}
	return records, v.c.checkRoom(records)
}

func (v View) hasVersions(subject string) bool {
	live := v.c.For(func(name string) bool { return subject == "" || name == subject }, nil).Subjects(subject, func(deleted bool) bool { return !deleted })
	return len(live) > 0
}

func (v View) checkWritable(subject string) error {
	if mode, _ := v.Setting(Mode, subject); mode != ReadWrite && mode != Importing {
		return errMode(subject, mode)
	}
	return nil
}

func errMode(subject, mode string) error {
	what := "the registry"
	if subject != "" {
		what = "subject " + subject
	}
	return Errorf(NotPermitted, "%s is in the mode %s: see raftsman schema config --mode", what, mode)
}
