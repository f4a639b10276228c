package registry

import (
	"context"
	"strings"

	"github.com/raftsman/raftsman/internal/registry/catalog"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// registered is the response to a registration. It has no text, which clients would cache in place of the form that they sent.
func registered(v catalog.Version) catalog.Version {
	v.Schema = catalog.Schema{ID: v.ID, GUID: v.GUID}
	return v
}

func (c *call) register(ctx context.Context) (_ any, err error) {
	in, err := c.submission()
	if err != nil {
		return nil, err
	}
	var v catalog.Version
	if mode, _ := c.view.Setting(catalog.Mode, c.subject); mode == catalog.Importing && in.ID > 0 {
		if err := c.require(auth.Alter, auth.Cluster()); err != nil {
			return nil, err
		}
		in.Subject, in.Version, in.Deleted = c.subject, max(in.Version, 0), false
		v, c.change, err = c.view.Import(ctx, in)
		return registered(v), err
	}
	v, c.change, err = c.view.Register(ctx, c.subject, in.Schema)
	if err == nil && (in.ID > 0 && in.ID != v.ID || in.Version > 0 && in.Version != v.Version) {
		err = catalog.Errorf(catalog.NotPermitted, "only an import can choose the id or the version: use raftsman schema import, or the mode IMPORT")
	}
	return registered(v), err
}

// importVersion imports without a change of mode, so that producers keep working meanwhile.
func (c *call) importVersion(ctx context.Context) (any, error) {
	in, err := c.submission()
	if err != nil {
		return nil, err
	}
	if err := catalog.CheckSubject(in.Subject); err != nil {
		return nil, err
	}
	v, change, err := c.view.Import(ctx, in)
	c.change = change
	return catalog.Imported{Version: registered(v), Changed: len(change) > 0}, err
}

func (c *call) deleteSubject(context.Context) (numbers any, err error) {
	numbers, c.change, err = c.view.Delete(catalog.SubjectVersion{Subject: c.subject}, c.flag("permanent"))
	return numbers, err
}

func (c *call) deleteVersion(context.Context) (any, error) {
	name, err := c.version()
	if err != nil {
		return nil, err
	}
	numbers, change, err := c.view.Delete(name, c.flag("permanent"))
	if c.change = change; err != nil {
		return nil, err
	}
	return numbers[0], nil
}

// settingAPI is how the API spells a setting.
type settingAPI struct {
	catalog.Setting
	read, written    string // fields
	invalid, missing int    // codes
}

func (c *call) setting() settingAPI {
	if strings.Contains(c.route.pattern, " /mode") {
		return settingAPI{catalog.Mode, "mode", "mode", catalog.InvalidMode, catalog.NoMode}
	}
	return settingAPI{catalog.Config, "compatibilityLevel", "compatibility", catalog.InvalidConfig, catalog.NoConfig}
}

func (c *call) getSetting(context.Context) (any, error) {
	s := c.setting()
	effective, own := c.view.Setting(s.Setting, c.subject)
	if c.subject == "" || c.flag("defaultToGlobal") {
		own = effective
	}
	if own == "" {
		return nil, catalog.Errorf(s.missing, "subject %q has no %s of its own", c.subject, s.written)
	}
	return map[string]string{s.read: own}, nil
}

func (c *call) putSetting(context.Context) (any, error) {
	s := c.setting()
	value, err := c.settingValue(s.invalid, s.written, s.read)
	if err == nil && value == catalog.Importing {
		err = c.require(auth.Alter, auth.Cluster())
	}
	if err != nil || value == "" {
		return struct{}{}, err
	}
	c.change, err = c.view.Set(s.Setting, c.subject, value, c.flag("force"))
	return map[string]string{s.written: value}, err
}

func (c *call) deleteSetting(context.Context) (_ any, err error) {
	s := c.setting()
	effective, own := c.view.Setting(s.Setting, c.subject)
	if own == "" && c.subject != "" {
		return nil, catalog.Errorf(catalog.NoSubject, "subject %q has no %s of its own", c.subject, s.written)
	}
	c.change, err = c.view.Set(s.Setting, c.subject, "", false)
	return map[string]string{s.read: effective}, err
}
