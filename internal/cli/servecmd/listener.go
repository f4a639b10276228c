package servecmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
	"github.com/raftsman/raftsman/pkg/node"
)

const listenerSyntax = "NAME=ADDR[,advertise=ADDR][,security=MODE][,mechanisms=LIST]"

var listenerOptions = []string{"advertise", "security", "mechanisms"}

// listenerList separates listeners by spaces or semicolons. A comma never does, because a misspelt option would then
// become a listener.
var listenerList = flagvalue.Syntax{
	Item:      regexp.MustCompile(`(?s)^(.*?[^,;\s])(?:[,;\s]*$|[;\s]+["']?[\w.-]+=)`),
	Separator: " ",
	OfMap:     listenersOfMap,
}

// parseListeners reads the values of --kafka-listener.
func parseListeners(texts []string, nodeID int32) (listeners []node.KafkaListener, err error) {
	for i, text := range texts {
		if name, _, _ := strings.Cut(text, "="); isListenerOption(name, i > 0) {
			return nil, fmt.Errorf(`--kafka-listener %q: %s is an option, and cannot name a listener: join it to its listener with a comma, `+
				`and in a YAML list in brackets put that in quotes, as in ["NAME=ADDR,advertise=ADDR"]; or else rename the listener`, text, name)
		}
		l, err := parseListener(text)
		if err == nil {
			err = addOrdinal(&l, nodeID)
		}
		if err != nil {
			return nil, err
		}
		listeners = append(listeners, l)
	}
	return listeners, nil
}

// isListenerOption reports whether a name is an option. After another listener, a misspelt advertise counts too: unlike
// the other options, it has an address.
func isListenerOption(name string, followsListener bool) bool {
	name = strings.ToLower(strings.TrimSpace(name))
	likeAdvertise := strings.Contains(name, "adverti") || suggest.Nearest(name, []string{"advertise"}) != ""
	return slices.Contains(listenerOptions, name) || followsListener && likeAdvertise
}

// parseListener reads one listener. The commas of a list of mechanisms need no quoting.
func parseListener(text string) (l node.KafkaListener, err error) {
	name, rest, ok := strings.Cut(text, "=")
	if !ok || name == "" {
		return l, fmt.Errorf("--kafka-listener %q: want %s", text, listenerSyntax)
	}
	addr, rest, _ := strings.Cut(rest, ",")
	l.Name = strings.TrimSpace(name)
	l.Addr = strings.TrimSpace(addr)
	unset := map[string]*string{"advertise": &l.Advertise, "security": &l.Security, "mechanisms": &l.Mechanisms}
	var last *string
	for option := range strings.SplitSeq(rest, ",") {
		option = strings.TrimSpace(option)
		key, value, named := strings.Cut(option, "=")
		key = strings.ToLower(strings.TrimSpace(key))
		switch {
		case option == "":
		case !named && last == &l.Mechanisms:
			l.Mechanisms += "," + option
		case named && unset[key] != nil:
			last = unset[key]
			*last = strings.TrimSpace(value)
			delete(unset, key)
		default:
			return l, fmt.Errorf("--kafka-listener %q: %q is unknown or repeated: want %s, with one listener to each flag, list item or line", text, option, listenerSyntax)
		}
	}
	l.Security = securityMode(l.Security)
	return l, nil
}

// securityMode also takes the names of Kafka's security protocols.
func securityMode(typed string) string {
	mode := strings.ReplaceAll(strings.ToLower(typed), "_", "-")
	if mode == "ssl" || mode == "sasl-ssl" {
		return node.ListenerTLS
	}
	return mode
}

// addOrdinal resolves an advertised HOST:PORT+ordinal, with which the pods of one template get different ports.
func addOrdinal(l *node.KafkaListener, nodeID int32) error {
	addr, found := strings.CutSuffix(l.Advertise, "+ordinal")
	if !found {
		return nil
	}
	if nodeID == 0 {
		return fmt.Errorf("--kafka-listener %s: +ordinal needs --node-ordinal or --node-id", l.Name)
	}
	l.Advertise = addToPort(addr, int(nodeID-1))
	return nil
}
