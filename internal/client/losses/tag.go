package losses

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagVerdict is a tagged field of each resource in IncrementalAlterConfigs. In a request it is one byte, which is 1
// if a loss is accepted. In the response it is a Verdict as JSON. Without it, a node acts as Kafka does.
//
// It is not a field of the whole request, because franz-go drops those.
const tagVerdict = 10006

// Ask makes a node check a change, and respond with its Verdict.
func Ask(change *kmsg.IncrementalAlterConfigsRequestResource, acceptLoss bool) {
	value := []byte{0}
	if acceptLoss {
		value[0] = 1
	}
	change.UnknownTags.Set(tagVerdict, value)
}

// Asked reads what Ask has added.
func Asked(change *kmsg.IncrementalAlterConfigsRequestResource) (asked, acceptLoss bool) {
	value, asked := valueOf(&change.UnknownTags)
	return asked, string(value) == "\x01"
}

// AddTo responds to Ask.
func (v Verdict) AddTo(result *kmsg.IncrementalAlterConfigsResponseResource) {
	encoded, _ := json.Marshal(v) // all of its fields encode
	result.UnknownTags.Set(tagVerdict, encoded)
}

// VerdictOf returns the value of AddTo. Kafka and earlier versions send none.
func VerdictOf(result *kmsg.IncrementalAlterConfigsResponseResource) (v Verdict, found bool) {
	encoded, _ := valueOf(&result.UnknownTags)
	if err := json.Unmarshal(encoded, &v); err != nil {
		return Verdict{}, false
	}
	return v, true
}

func valueOf(tags *kmsg.Tags) (value []byte, found bool) {
	tags.Each(func(tag uint32, b []byte) {
		if tag == tagVerdict {
			value = b
			found = true
		}
	})
	return value, found
}
