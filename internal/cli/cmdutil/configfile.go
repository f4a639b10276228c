package cmdutil

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/base/filekind"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
)

// fileValue is a setting in the configuration file.
type fileValue struct {
	key   string // as written
	line  int
	node  *yaml.Node // never an alias
	empty bool       // the key has no value, which is not the same as "" or []
}

func (v fileValue) origin(file string) string { return fmt.Sprintf("file %s line %d", file, v.line) }

// readConfigFile reads the keys of a YAML file.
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
		if first, ok := values[name]; ok {
			errs = append(errs, fmt.Errorf("file %s line %d: key %q was given in line %d already: keep one of them", file, key.Line, key.Value, first.line))
			continue
		}
		values[name] = readValue(key, flagvalue.Unaliased(node))
	}
	return values, errors.Join(errs...)
}

func readValue(key, node *yaml.Node) fileValue {
	emptyList := node.Kind == yaml.SequenceNode && len(node.Content) == 0
	return fileValue{key: key.Value, line: key.Line, node: node, empty: !emptyList && len(flagvalue.YAMLItems(node)) == 0}
}
