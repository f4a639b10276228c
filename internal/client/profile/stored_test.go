package profile

import (
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

func TestEveryFieldIsStored(t *testing.T) {
	roundtrip.Check(t, func(p *Profile) (loaded Profile, err error) {
		text, err := yaml.Marshal(p)
		if err == nil {
			err = yaml.Unmarshal(text, &loaded)
		}
		return loaded, err
	})
}
