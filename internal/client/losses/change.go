package losses

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/config"
)

// A Change sets some of one resource's settings. A nil value unsets one.
type Change struct {
	Of         clientutil.ConfigResource
	Values     map[string]*string
	AcceptLoss bool
	// DryRun only validates. It is refused for a protected topic, but not for lack of AcceptLoss.
	DryRun bool
}

// Send makes the change, unless the node's verdict gives a Refusal. Without values, it sends nothing.
// A dead-letter topic that cannot work is a config.Invalid. For the settings of one node, client must be that node.
func (c Change) Send(ctx context.Context, client kmsg.Requestor) (Verdict, error) {
	if len(c.Values) == 0 {
		return Verdict{}, nil
	}
	if c.unchecked().Deletes() {
		client = awaitingCounts{client}
	}
	// A server that ignores Ask would just make the change, so validation comes first.
	verdict, err := c.request(ctx, client, true)
	if err == nil {
		err = c.checkDeadLetterTopic(ctx, client, &verdict)
	}
	if err != nil || c.DryRun {
		return verdict, err
	}
	if err := verdict.Check(c.AcceptLoss); err != nil {
		return verdict, err
	}
	_, err = c.request(ctx, client, false)
	return verdict, err
}

// checkDeadLetterTopic adds a note to the verdict if the client may not see all that matters.
func (c Change) checkDeadLetterTopic(ctx context.Context, client kmsg.Requestor, verdict *Verdict) error {
	if optIn, changed := c.Values[config.DeadLetterOptIn]; changed && (optIn == nil || !config.Bool(*optIn)) {
		verdict.Notes = append(verdict.Notes, "a queue that sends its dead letters to topic "+c.Of.Name+" stops at its next failed job: first give it another topic")
	}
	name := c.Values[config.DeadLetterTopic]
	if name == nil || strings.TrimSpace(*name) == "" {
		return nil
	}
	topic, err := clientutil.DescribeDeadLetterTopic(ctx, client, strings.TrimSpace(*name))
	if err != nil {
		return err
	}
	if note := topic.Unchecked(); note != "" {
		verdict.Notes = append(verdict.Notes, note)
	}
	return topic.Check()
}

func (c Change) request(ctx context.Context, client kmsg.Requestor, validateOnly bool) (Verdict, error) {
	accepted := c.AcceptLoss || validateOnly
	change := c.Of.Alteration(c.Values, nil)
	tagged.WantVerdict.Set(&change, accepted)
	result, err := clientutil.SendAlteration(ctx, client, change, validateOnly)
	verdict, checked := VerdictOf(&result)
	if refusal := verdict.Check(accepted); refusal != nil && errors.Is(err, kerr.PolicyViolation) {
		return verdict, refusal
	}
	if err == nil && !checked {
		return c.unchecked(), nil
	}
	return verdict, err
}

// CountTimeout is how long a node may take to count what a change deletes.
const CountTimeout = 6 * time.Second

// awaitingCounts has franz-go wait CountTimeout longer for each response.
type awaitingCounts struct{ client kmsg.Requestor }

func (a awaitingCounts) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return a.client.Request(ctx, countingRequest{req})
}

// countingRequest is a kmsg.TimeoutRequest whose timeout is not sent.
type countingRequest struct{ kmsg.Request }

func (countingRequest) Timeout() int32   { return int32(CountTimeout.Milliseconds()) }
func (countingRequest) SetTimeout(int32) {}

// unchecked is the verdict for a server that gives none. Any change of a setting that can delete counts as a deletion.
func (c Change) unchecked() (v Verdict) {
	for _, name := range slices.Sorted(maps.Keys(c.Values)) {
		if mayDelete(name, c.Values[name]) {
			v.Losses = append(v.Losses, Loss{Kind: Records, Deletes: true,
				Effect: "a change of " + name + " can delete data, and this server does not say whether it would, because it is Kafka or an earlier version"})
		}
	}
	return v
}

// mayDelete reports whether a topic's or broker's setting can delete records or offsets by getting a value, or by
// losing its own.
func mayDelete(name string, value *string) bool {
	def, known := config.Topic(name)
	if !known {
		def, known = config.Broker(name)
	}
	return known && slices.ContainsFunc(def.Loses(), func(r config.Risk) bool {
		deletes := r.Kind == Records || r.Kind == Offsets
		return deletes && (value == nil || r.When.Reaches(*value))
	})
}
