package losses

import (
	"encoding/json"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AddTo puts a verdict into the response to a change with tagged.WantVerdict.
func (v Verdict) AddTo(result *kmsg.IncrementalAlterConfigsResponseResource) {
	encoded, _ := json.Marshal(v) // all of its fields encode
	tagged.Verdict.Set(result, encoded)
}

// VerdictOf returns the value of AddTo. Kafka and earlier versions send none.
func VerdictOf(result *kmsg.IncrementalAlterConfigsResponseResource) (v Verdict, found bool) {
	encoded, _ := tagged.Verdict.Get(result)
	if err := json.Unmarshal(encoded, &v); err != nil {
		return Verdict{}, false
	}
	return v, true
}
