package backup

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
)

// Listed is a backup in a place.
type Listed struct {
	ID       string `json:"id"`
	Complete bool   `json:"complete"`
	// Manifest is what it says; a plan if it is not complete. It is nil for List.
	Manifest *Manifest `json:"-"`
	// Err says why it can't be read.
	Err error `json:"-"`

	name   string
	sha256 string
	plan   string // its name, or ""
}

// List finds the backups in a place, oldest first. It reads none of them.
func List(ctx context.Context, place Place) (all []Listed, err error) {
	found := make(map[string]*Listed)
	err = place.List(ctx, "backups/", func(name string, _ int64) error {
		if strings.HasPrefix(name, markerPrefix) || strings.HasSuffix(name, encryptedSuffix) {
			return errNoKey
		}
		elements := strings.Split(name, "/")
		if len(elements) != 3 || !validID(elements[1]) {
			return nil
		}
		kind, sha256, ok := parseDocument(path.Base(name))
		if !ok || kind != "plan" && kind != "manifest" {
			return nil
		}
		l := found[elements[1]]
		if l == nil {
			l = &Listed{ID: elements[1]}
			found[l.ID] = l
		}
		if kind == "plan" {
			l.plan = name
		}
		switch complete := kind == "manifest"; {
		case l.name == "" || complete && !l.Complete:
			l.Complete, l.name, l.sha256 = complete, name, sha256
		case l.Complete: // its plan; or two have carried that out at once, and either will do
		default:
			l.Err = &DamageError{Object: name, Reason: "there are two of them"}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("look for backups in %s: %w", place, err)
	}
	for _, l := range found {
		all = append(all, *l)
	}
	slices.SortFunc(all, func(a, b Listed) int { return strings.Compare(a.ID, b.ID) })
	return all, nil
}

// Describe is List with the manifests read and MarkCorrupt applied; what is wrong with one is in its Err.
func Describe(ctx context.Context, place Place) ([]Listed, error) {
	all, err := List(ctx, place)
	if err != nil {
		return nil, err
	}
	var readable []*Manifest
	for i := range all {
		if m, err := readWithGaps(ctx, place, all[i]); err != nil {
			all[i].Err = err
		} else {
			all[i].Manifest, readable = &m, append(readable, &m)
		}
		if ctx.Err() != nil {
			return all, ctx.Err()
		}
	}
	return all, MarkCorrupt(ctx, place, readable...)
}

// Find returns a complete backup by its id; "" is the newest.
func Find(ctx context.Context, place Place, id string) (m Manifest, err error) {
	all, err := List(ctx, place)
	if err != nil {
		return m, err
	}
	for _, l := range slices.Backward(all) {
		switch {
		case id == "" && l.Complete || l.ID == id && l.Complete:
			return readWithGaps(ctx, place, l)
		case l.ID == id:
			return m, fmt.Errorf("backup %s in %s was interrupted: raftsman backup create resumes it", id, place)
		}
	}
	if id == "" {
		return m, fmt.Errorf("there is no complete backup in %s", place)
	}
	return m, fmt.Errorf("there is no backup %s in %s: raftsman backup list lists them", id, place)
}

func readManifest(ctx context.Context, place Place, l Listed) (m Manifest, err error) {
	if l.Err != nil {
		return m, l.Err
	}
	b, err := getNamed(ctx, place, l.name, l.sha256, maxDocument)
	if err != nil {
		return m, err
	}
	m, err = DecodeManifest(b)
	if err == nil && (m.ID != l.ID || m.Complete() != l.Complete) {
		err = fmt.Errorf("it is that of backup %s", m.ID)
	}
	if err != nil {
		return m, fmt.Errorf("%s: %w", l.name, err)
	}
	return m, nil
}
