package cmdutil

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/filekind"
	"github.com/raftsman/raftsman/internal/textio"
)

// fileValue is a setting in the configuration file.
type fileValue struct {
	key    string // as written
	line   int
	values []string
	list   bool
	empty  bool // the key has no value, which is not the same as "" or []
}

func (v fileValue) origin(file string) string { return fmt.Sprintf("file %s line %d", file, v.line) }

// readConfigFile reads a flat YAML file: keys with a value or a list of values.
// A missing file is an error only if it was asked for. All that is wrong is
// reported at once, with its line.
func readConfigFile(file string, explicit bool) (map[string]fileValue, error) {
	b, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) && !explicit {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	top, err := textio.ParseYAML(b)
	if err = cmp.Or(filekind.NodeConfig.Check(b), err); err != nil {
		return nil, fmt.Errorf("--config: file %s: %w", file, err)
	}
	if top == nil {
		return nil, nil
	}
	if top.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("--config: file %s line %d: want lines of the form \"key: value\"", file, top.Line)
	}
	values := make(map[string]fileValue)
	var errs []error
	for i := 0; i+1 < len(top.Content); i += 2 {
		key, node := top.Content[i], top.Content[i+1]
		name := strings.ReplaceAll(key.Value, "_", "-")
		v, err := readValue(key, node)
		if first, ok := values[name]; ok && err == nil {
			err = fmt.Errorf("key %q was given in line %d already: keep one of them", key.Value, first.line)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("file %s line %d: %w", file, key.Line, err))
			continue
		}
		values[name] = v
	}
	return values, errors.Join(errs...)
}

func readValue(key, node *yaml.Node) (fileValue, error) {
	v := fileValue{key: key.Value, line: key.Line}
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	nodes := []*yaml.Node{node}
	switch node.Kind {
	case yaml.SequenceNode:
		v.list, nodes = true, node.Content
	case yaml.MappingNode:
		return v, fmt.Errorf("key %q must be a value or a list, not a map", key.Value)
	}
	for _, n := range nodes {
		if n.Kind == yaml.AliasNode {
			n = n.Alias
		}
		switch {
		case n.Kind != yaml.ScalarNode:
			return v, fmt.Errorf("key %q must be a value or a list of values, line %d is neither", key.Value, n.Line)
		case n.Tag != "!!null":
			v.values = append(v.values, n.Value)
		}
	}
	v.empty = len(nodes) > 0 && len(v.values) == 0
	return v, nil
}
