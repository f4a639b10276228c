package servecmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/localcluster"
	"github.com/raftsman/raftsman/internal/schema"
)

// devAddresses is what a program needs to use raftsman dev. It holds no secrets.
type devAddresses struct {
	BootstrapServers string   `json:"bootstrap_servers"`
	Kafka            []string `json:"kafka"`
	HTTP             []string `json:"http"`
	SchemaRegistry   string   `json:"schema_registry"`
	Etcd             string   `json:"etcd"`
	DataDir          string   `json:"data_dir"`
	Profile          string   `json:"profile,omitempty"`
	PID              int      `json:"pid"`
}

// announce says that the cluster is ready, first in the file and then on standard output.
func (d *devFlags) announce(out, notes io.Writer, c *localcluster.Cluster, dir string, took time.Duration) error {
	a := devAddresses{
		BootstrapServers: strings.Join(c.Brokers(), ","), Kafka: c.Brokers(), Etcd: c.URL(c.Etcd.Client()),
		DataDir: dir, Profile: c.ProfileFile, PID: os.Getpid(),
	}
	var kafka, http []string
	for _, n := range c.Nodes {
		a.HTTP = append(a.HTTP, c.URL(n.HTTP.Client()))
		kafka, http = append(kafka, n.Kafka.Listen), append(http, n.HTTP.Listen)
	}
	a.SchemaRegistry = a.HTTP[0] + schema.RegistryPath
	if err := d.addressesFile.write(a); err != nil {
		return fmt.Errorf("--addresses-file: %w", err)
	}
	switch d.format {
	case "json":
		return json.NewEncoder(out).Encode(a) // one line, because the output stays open
	case "yaml":
		return output.EncodeYAML(out, a)
	}
	var more string
	if a.Profile != "" {
		more = "; profile " + a.Profile
	}
	if d.node.kafkaAdvertise != "" {
		more += "; advertised " + a.BootstrapServers
	}
	if output.ScreenOf(notes).Terminal { // a hint for people; programs use -o json
		fmt.Fprintln(notes, "schema registry:", a.SchemaRegistry)
	}
	fmt.Fprintf(out, "ready in %.1fs: kafka %s; http %s; etcd %s; data %s%s\n", took.Seconds(),
		strings.Join(kafka, ","), strings.Join(http, ","), c.Etcd.Listen, dir, more)
	return nil
}

// addressesFile names a file that exists only while the cluster is ready. It may be empty.
type addressesFile string

// prepare removes the file of an earlier run, and creates its directory.
func (f addressesFile) prepare() error {
	if f == "" {
		return nil
	}
	if info, err := os.Lstat(string(f)); err == nil && !info.Mode().IsRegular() {
		return exitcode.Invalid(fmt.Errorf("--addresses-file %s is not a regular file: name one, or use -o json for standard output", f))
	}
	if err := os.MkdirAll(filepath.Dir(string(f)), 0o755); err != nil {
		return fmt.Errorf("--addresses-file: %w", err)
	}
	return f.remove()
}

// write is atomic. Other users may read the file, as the host of a container must.
func (f addressesFile) write(a devAddresses) error {
	if f == "" {
		return nil
	}
	temp, err := os.CreateTemp(filepath.Dir(string(f)), ".addresses-*")
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name()) // it is gone after the rename
	if err := errors.Join(json.NewEncoder(temp).Encode(a), temp.Chmod(0o644), temp.Close()); err != nil {
		return err
	}
	return os.Rename(temp.Name(), string(f))
}

func (f addressesFile) remove() error {
	if f == "" {
		return nil
	}
	if err := os.Remove(string(f)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--addresses-file: %w", err)
	}
	return nil
}
