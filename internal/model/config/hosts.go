package config

import (
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// The broker configurations that limit the connections of an address.
const (
	MaxPerIP          = "max.connections.per.ip"
	MaxPerIPOverrides = "max.connections.per.ip.overrides"
)

// hostPattern is what Kafka takes for an address or a host name.
var hostPattern = regexp.MustCompile(`^[0-9a-zA-Z%._:-]+$`)

// ParseOverrides returns the limits of a value of MaxPerIPOverrides, by address or host name.
func ParseOverrides(value string) (map[string]int, error) {
	limits := make(map[string]int)
	for _, item := range Items(value) {
		host, number, _ := strings.CutLast(item, ":")
		host = strings.TrimSpace(host)
		limit, err := strconv.ParseUint(strings.TrimSpace(number), 10, 31)
		if err != nil {
			return nil, invalid("%q is not HOST:COUNT, as in 10.0.0.7:100,db.example.com:200", item)
		}
		if !validHost(host) {
			return nil, invalid("%s contains invalid addresses : %s", MaxPerIPOverrides, host)
		}
		limits[host] = int(limit)
	}
	return limits, nil
}

// validHost also refuses a mistyped address, which no name server could resolve.
func validHost(host string) bool {
	if strings.Contains(host, ":") || strings.Trim(host, "0123456789.") == "" {
		_, err := netip.ParseAddr(host)
		return err == nil
	}
	return hostPattern.MatchString(host)
}

func validOverrides(value string) error {
	_, err := ParseOverrides(value)
	return err
}

// checkHosts refuses limits that would let nobody in.
func (b Brokers) checkHosts() error {
	limit, _ := b.Broker(MaxPerIP)
	overrides, _ := b.Broker(MaxPerIPOverrides)
	if number(limit.Value) == 0 && len(Items(overrides.Value)) == 0 {
		return invalid("%s can be set to zero only if %s property is set.", MaxPerIP, MaxPerIPOverrides)
	}
	return nil
}
