package cluster

import "testing"

func TestGroupConfigKeepsAcceptingAnnotations(t *testing.T) {
	for _, name := range []string{"set_by", "changed_by", "author", "owner", "user"} {
		value := []byte(`{"config":{"share.auto.offset.reset":"earliest"},"` + name + `":"alice"}`)
		c, err := decode(value, func(*GroupConfig) error { return checkFields[GroupConfig](value, "config") })
		if err != nil || len(c.Config) != 1 || len(c.Authors) > 0 {
			t.Errorf("%s: %+v, %v", name, c, err)
		}
	}
}
