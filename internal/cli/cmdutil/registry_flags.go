package cmdutil

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/registry/catalog"
	"github.com/raftsman/raftsman/internal/schema"
)

// BindRegistry adds the flags that name a schema registry.
func BindRegistry(f *pflag.FlagSet, c *schema.Config) {
	f.StringVar(&c.URL, "schema-registry", "", "URL of the registry that has the records' Avro, Protobuf or JSON schemas (default: the cluster's own)")
	BindRegistryLogin(f, c)
}

// BindRegistryLogin adds those flags but the URL.
func BindRegistryLogin(f *pflag.FlagSet, c *schema.Config) {
	f.StringVar(&c.User, "schema-registry-user", "", "user that logs in to the schema registry")
	f.StringVar(&c.PasswordFile, "schema-registry-password-file", "", "file with the password of --schema-registry-user")
	f.StringVar(&c.CA, "schema-registry-ca", "", "PEM file with the CAs that verify the schema registry (default: the system's, or the public ones if it has none)")
}

// OverrideRegistry replaces the settings that are given. Another URL replaces them all, so that
// a login never goes to a registry that it was not meant for.
func OverrideRegistry(base, given schema.Config) schema.Config {
	if given.URL != "" && base.URL != "" && strings.TrimRight(given.URL, "/") != strings.TrimRight(base.URL, "/") {
		return given
	}
	return schema.Config{
		URL: cmp.Or(given.URL, base.URL), CA: cmp.Or(given.CA, base.CA),
		User: cmp.Or(given.User, base.User), PasswordFile: cmp.Or(given.PasswordFile, base.PasswordFile),
	}
}

// ExternalRegistry returns the schema registry that the flags, the environment or the profile name.
// A profile that the command line chooses goes before the environment.
func ExternalRegistry(cmd *cobra.Command, flags schema.Config) (schema.Config, error) {
	p, err := Profile(cmd.Context())
	if err != nil {
		return flags, err
	}
	const name = "RAFTSMAN_SCHEMA_REGISTRY"
	lower, higher := schema.Config(p.Registry), schema.Config{
		URL: variable(name), User: variable(name + "_USER"), PasswordFile: variable(name + "_PASSWORD_FILE"), CA: variable(name + "_CA"),
	}
	if ProfileOnCommandLine(cmd) {
		lower, higher = higher, lower
	}
	return OverrideRegistry(OverrideRegistry(lower, higher), flags), nil
}

// Registry returns the external schema registry, or else the cluster's own.
func Registry(cmd *cobra.Command, flags schema.Config) (*schema.Registry, error) {
	c, err := ExternalRegistry(cmd, flags)
	if err != nil {
		return nil, err
	}
	if c == (schema.Config{}) {
		return builtInRegistry(cmd)
	}
	registry, err := schema.New(c)
	if err != nil {
		return nil, exitcode.Invalid(err)
	}
	return registry, nil
}

// builtInRegistry fails if the cluster has no schemas, so that a script which has lost its registry's URL stops.
func builtInRegistry(cmd *cobra.Command) (*schema.Registry, error) {
	api, subjects := NewRegistryAPI(cmd), []string{}
	err := api.Call(cmd.Context(), http.MethodGet, "/subjects?deleted=true&limit=1", nil, &subjects)
	if refusal, ok := errors.AsType[*catalog.Error](err); ok && refusal.Code == catalog.Unavailable {
		return nil, err
	}
	if len(subjects) == 0 {
		return nil, exitcode.Invalid(fmt.Errorf("schemas need a registry: give --schema-registry URL, RAFTSMAN_SCHEMA_REGISTRY, or schema-registry in the profile; "+
			"the cluster's own cannot be used: %w", cmp.Or(err, errors.New("it has no subject that you may describe"))))
	}
	return schema.BuiltIn(api.Get, make(chan struct{}, 1)), nil
}
