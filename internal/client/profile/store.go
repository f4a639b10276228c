package profile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// Store is a directory of named profiles. NAME.yaml is a profile, and the file "current" names
// the one to use by default. Only its owner can read them.
type Store struct{ dir string }

const (
	extension   = ".yaml"
	currentFile = "current"
)

// UserStore is raftsman/profiles in XDG_CONFIG_HOME, or else in ~/.config. Without a home
// directory it is empty.
func UserStore() Store {
	base := os.Getenv("XDG_CONFIG_HOME")
	if base == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return Store{}
		}
		base = filepath.Join(home, ".config")
	}
	return Store{filepath.Join(base, "raftsman", "profiles")}
}

var legalName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

func (s Store) file(name string) string { return filepath.Join(s.dir, name+extension) }

// Names returns the profiles in order.
func (s Store) Names() (names []string, err error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), extension); ok && legalName.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// Find returns the file of a profile that must exist.
func (s Store) Find(name string) (string, error) {
	names, err := s.Names()
	if err != nil || slices.Contains(names, name) {
		return s.file(name), err
	}
	if near := suggest.NearestName(name, names); near != "" {
		return "", fmt.Errorf("profile %q does not exist; did you mean %q? raftsman profile list shows all", name, near)
	}
	return "", fmt.Errorf("profile %q does not exist; raftsman profile list shows all", name)
}

// Current returns "" if no profile is current. A store that the user can't reach has none, as
// when a service account has inherited another user's HOME.
func (s Store) Current() (string, error) {
	if _, err := os.Stat(filepath.Join(s.dir, currentFile)); s.dir == "" || err != nil {
		return "", nil //nolint:nilerr // see above
	}
	name, err := textio.ReadSecret(filepath.Join(s.dir, currentFile))
	return strings.TrimSpace(name), err
}

// Use makes a profile the current one; "" makes none current.
func (s Store) Use(name string) error {
	if name != "" {
		if _, err := s.Find(name); err != nil {
			return err
		}
	}
	return s.write(currentFile, []byte(name+"\n"))
}

// Save creates or replaces a profile. The names of its files become absolute.
func (s Store) Save(name string, p Profile) (err error) {
	if !legalName.MatchString(name) {
		return fmt.Errorf("profile name %q: use up to 100 letters, digits, '.', '_' and '-', beginning with a letter or a digit", name)
	}
	if err := p.validate(); err != nil {
		return err
	}
	for _, file := range p.files() {
		if *file == "" {
			continue
		}
		if *file, err = filepath.Abs(textio.ExpandHome(*file)); err != nil {
			return err
		}
		if _, err := os.Stat(*file); err != nil {
			return err
		}
	}
	if _, err := p.TLSConfig(); err != nil {
		return err
	}
	if p.PasswordFile != "" {
		p.Password = ""
	}
	text, err := yaml.Marshal(p)
	if err != nil {
		return err
	}
	return s.write(name+extension, text)
}

// Delete removes a profile, which then is not current either.
func (s Store) Delete(name string) error {
	file, err := s.Find(name)
	if err != nil {
		return err
	}
	if current, _ := s.Current(); current == name {
		if err := s.Use(""); err != nil {
			return err
		}
	}
	return os.Remove(file)
}

func (s Store) write(name string, text []byte) error {
	if s.dir == "" {
		return errors.New("there is no directory for profiles: set HOME or XDG_CONFIG_HOME")
	}
	return pki.WriteFile(filepath.Join(s.dir, name), text)
}
