package dashboard

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// A request says what its dialog showed, and its action refuses it if the subject is no longer like that. A topic is
// named with its id, a value that is replaced comes as "seen", and a preview returns a "version" of what it was
// made from. A request that leaves these out is not checked. The check precedes the change, and is not atomic with it.

// changedError says that the subject of a request has changed since its dialog showed it.
type changedError struct{ error }

func changedf(format string, args ...any) error { return changedError{fmt.Errorf(format, args...)} }

// topicRef names a topic.
type topicRef struct {
	Topic string    `json:"topic"`
	ID    uuid.UUID `json:"id"` // if set, a newer topic of the same name is left alone
}

// find returns the topic. It tells whether that exists, so the viewer must be authorized first.
func (ref topicRef) find(ctx context.Context, c *call) (kadm.TopicDetail, error) {
	t, err := c.d.kafka.topic(ctx, ref.Topic)
	if err == nil && ref.ID != uuid.Nil() && ref.ID != uuid.UUID(t.ID) {
		err = unknownError{fmt.Errorf("topic %q was deleted and created again: close this dialog, and look at the new topic", ref.Topic)}
	}
	return t, err
}

// check is find for an action that does not need the topic's details.
func (ref topicRef) check(ctx context.Context, c *call) error {
	if ref.ID == uuid.Nil() {
		return nil
	}
	if err := c.authorize(auth.Describe, auth.Topic(ref.Topic)); err != nil {
		return err
	}
	_, err := ref.find(ctx, c)
	return err
}

// version is a digest of the facts from which a preview was made.
type version string

func versionOf(facts ...any) version {
	data, err := json.Marshal(facts)
	if err != nil {
		panic("BUG: encode the facts of a preview: " + err.Error())
	}
	return version(fmt.Sprintf("%.16x", sha256.Sum256(data)))
}

// check refuses a previewed version that is not the current one.
func (previewed version) check(current version, subject string) error {
	if previewed != "" && previewed != current {
		return changedf("%s changed after the preview: preview it again", subject)
	}
	return nil
}
