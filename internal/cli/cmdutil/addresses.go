package cmdutil

import (
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
)

// port is one of the two ports by which commands reach a node.
type port int

const (
	kafkaPort port = iota
	httpPort
)

func (p port) other() port { return 1 - p }

var ports = [...]struct{ flag, shorthand, standard, help string }{
	kafkaPort: {"brokers", "b", "127.0.0.1:9092", "Kafka addresses of one or more nodes, HOST:PORT,... (environment: RAFTSMAN_BROKERS)"},
	httpPort:  {"http", "", "127.0.0.1:8080", "HTTP addresses of one or more nodes, HOST:PORT,...; the first that responds is used (environment: RAFTSMAN_HTTP)"},
}

// bindAddresses adds the flags of both ports, and notes that the command uses one.
func bindAddresses(cmd *cobra.Command, uses port) {
	flags := cmd.Flags()
	for _, p := range ports {
		if flags.Lookup(p.flag) == nil {
			flags.StringSliceP(p.flag, p.shorthand, nil, p.help)
			flagvalue.List(flags, p.flag, flagvalue.Seeds)
		}
	}
	f := flags.Lookup(ports[uses].flag)
	f.DefValue, f.Annotations = "["+ports[uses].standard+"]", map[string][]string{usedAnnotation: nil}
}

const usedAnnotation = "raftsman-used"

func usesPort(cmd *cobra.Command, p port) bool {
	f := cmd.Flags().Lookup(ports[p].flag)
	if f == nil {
		return false
	}
	_, used := f.Annotations[usedAnnotation]
	return used
}

// addressSet is what one source gives, by port. An empty list that is not nil was given as such.
type addressSet [len(ports)][]string

func (s addressSet) any() bool { return s[kafkaPort] != nil || s[httpPort] != nil }

func flagAddresses(cmd *cobra.Command) (s addressSet) {
	for i, p := range ports {
		if f := cmd.Flags().Lookup(p.flag); f != nil && f.Changed {
			s[i] = append([]string{}, f.Value.(pflag.SliceValue).GetSlice()...)
		}
	}
	return s
}

func variableAddresses() addressSet {
	return addressSet{flagvalue.Seeds.Split(os.Getenv("RAFTSMAN_BROKERS")), flagvalue.Seeds.Split(os.Getenv("RAFTSMAN_HTTP"))}
}

// givenAddresses returns the addresses of the first source that has any: flags, a profile that a
// flag chose, variables, another profile. They may be those of the other port. A command that uses
// both ports may have one from a flag and the other from a variable.
func givenAddresses(cmd *cobra.Command, want port) (addrs []string, of port, err error) {
	p, err := Profile(cmd.Context())
	if err != nil {
		return nil, want, err
	}
	sources := []addressSet{flagAddresses(cmd), variableAddresses(), {slices.Concat(p.Brokers), slices.Concat(p.HTTP)}}
	if ProfileOnCommandLine(cmd) {
		sources[1], sources[2] = sources[2], sources[1]
	}
	at := slices.IndexFunc(sources, addressSet.any)
	if usesPort(cmd, want.other()) && at == 0 && !ProfileOnCommandLine(cmd) && sources[1][want] != nil && sources[0][want] == nil {
		at = 1
	}
	if at < 0 {
		return nil, want, nil
	}
	if of = want; sources[at][want] == nil {
		of = want.other()
	}
	if len(sources[at][of]) == 0 {
		return nil, of, exitcode.Invalid(fmt.Errorf("--%s: no address", ports[of].flag))
	}
	return sources[at][of], of, nil
}

// resolved remembers the addresses of a port. It is safe for concurrent use.
type resolved struct{ addrs []string }

// resolving guards every resolved, so that flags can be copied.
var resolving sync.Mutex

// addresses asks the nodes for the wanted port if only the other one was given.
func (r *resolved) addresses(cmd *cobra.Command, want port) ([]string, error) {
	resolving.Lock()
	known := r.addrs
	resolving.Unlock()
	if known != nil {
		return known, nil
	}
	addrs, of, err := givenAddresses(cmd, want)
	switch {
	case err == nil && of == kafkaPort && want == httpPort:
		addrs, err = httpOfBrokers(cmd, addrs)
	case err == nil && of == httpPort && want == kafkaPort:
		addrs, err = brokersOfHTTP(cmd, addrs)
	}
	if err != nil {
		return nil, err
	}
	if len(addrs) == 0 {
		addrs = []string{ports[want].standard}
		if err := checkDefaultAddress(cmd, addrs[0]); err != nil {
			return nil, err
		}
	}
	resolving.Lock()
	defer resolving.Unlock()
	r.addrs = addrs
	return addrs, nil
}

// AddressGiven reports whether anything names a node, so that the default address is not used.
func AddressGiven(cmd *cobra.Command) bool {
	addrs, _, err := givenAddresses(cmd, httpPort)
	return addrs != nil || err != nil
}
