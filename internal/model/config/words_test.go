package config

import (
	"strconv"
	"testing"
)

func TestNoDefaultIsShownAsASentinel(t *testing.T) {
	for _, name := range TopicNames() {
		def, _ := Topic(name)
		words := InWords(name, def.Default)
		if n, err := strconv.ParseInt(words, 10, 64); words == "" || err == nil && (n < 0 || n > 1<<30) {
			t.Errorf("%s=%s is shown as %q", name, def.Default, words)
		}
	}
	for _, tc := range [][3]string{{"retention.ms", "-1", "forever"}, {"retention.bytes", "-1", "unlimited"}, {"local.retention.ms", "-2", "same as retention.ms"}, {"segment.bytes", "1048576", "1MiB"}} {
		if got := InWords(tc[0], tc[1]); got != tc[2] {
			t.Errorf("%v: got %q", tc, got)
		}
	}
}
