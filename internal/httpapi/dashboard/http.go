package dashboard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/delivery/redrive"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/quota"
)

const (
	sendTimeout  = 10 * time.Second // of one message: who takes longer is let go
	stateTimeout = 10 * time.Second
)

func (d *Dashboard) routes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", d.static)
	mux.HandleFunc("GET /ui/", d.static)
	data := func(pattern string, f http.HandlerFunc) {
		mux.HandleFunc("GET "+pattern, d.guard(d.authorized(pattern, f)))
	}
	d.actionRoutes(mux)
	mux.HandleFunc("POST /api/dashboard/search", d.guard(d.search))
	d.loginRoutes(mux)
	data("/api/dashboard/clients", d.listClients)
	data("/api/dashboard/quotas", d.quotas)
	data("/api/dashboard/topics", d.shared(func(r *http.Request) (string, question, error) {
		only := r.URL.Query().Get("topic")
		if len(only) > maxName {
			return "", nil, errors.New("topic: it is too long for a name")
		}
		return "topics " + only, func(context.Context, *kafkaSide) (any, error) { return d.topicState(only), nil }, nil
	}))
	data("/api/dashboard/counts", d.shared(func(*http.Request) (string, question, error) {
		return "counts", func(ctx context.Context, k *kafkaSide) (any, error) { return k.counts(ctx, d.opts.Look().View) }, nil
	}))
	data("/api/dashboard/transactions", d.shared(func(r *http.Request) (string, question, error) {
		open := !r.URL.Query().Has("all")
		return fmt.Sprint("transactions ", open), func(ctx context.Context, k *kafkaSide) (any, error) { return k.transactions(ctx, d.opts.Look(), open) }, nil
	}))
	data("/api/dashboard/subjects", d.subjects)
	data("/api/dashboard/session", d.session)
	data("/api/dashboard/access", d.access)
	data("/api/dashboard/history", func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, d.history.all(false)) })
	data("/api/dashboard/hour", func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, d.history.all(true)) })
	data("/api/dashboard/permissions", d.permissions)
	data("/api/dashboard/place", d.readPlace)
	d.trafficRoutes(data)
	data("/api/dashboard/letters", d.shared(func(r *http.Request) (string, question, error) {
		opts := redrive.Options{Group: r.URL.Query().Get("group"), DeadLetterTopic: r.URL.Query().Get("topic")}
		if opts.DeadLetterTopic == "" || len(opts.DeadLetterTopic) > maxName || len(opts.Group) > maxName {
			return "", nil, errors.New("topic and group: names are required")
		}
		if err := d.call(r).authorize(auth.Describe, auth.Group(opts.Group)); err != nil {
			return "", nil, err
		}
		return fmt.Sprintf("count %q %s", opts.Group, opts.DeadLetterTopic), func(ctx context.Context, k *kafkaSide) (any, error) { return k.previewRedrive(ctx, opts) }, nil
	}))
	data("/api/dashboard/settings", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := dial.WithTimeout(r.Context(), askTimeout)
		defer cancel()
		all, err := d.kafka.settings(ctx, r.URL.Query().Get("topic"))
		d.respondRead(w, all, err)
	})
	data("/api/dashboard/events", d.events)
	data("/api/dashboard/state", d.once)
	data("/api/dashboard/figures", func(w http.ResponseWriter, _ *http.Request) {
		f, err := d.figures()
		if err != nil {
			refuse(w, http.StatusInternalServerError, err.Error(), "check /metrics")
			return
		}
		reply(w, http.StatusOK, f)
	})
	data("/api/dashboard/offsets", d.shared(func(r *http.Request) (string, question, error) {
		topic := r.URL.Query().Get("topic")
		if topic == "" || len(topic) > maxName {
			return "", nil, errors.New("topic: a name is required")
		}
		return "offsets " + topic, func(ctx context.Context, k *kafkaSide) (any, error) { return k.offsets(ctx, topic) }, nil
	}))
	data("/api/dashboard/groups", d.listGroups)
	data("/api/dashboard/group", d.shared(func(r *http.Request) (string, question, error) {
		name := r.URL.Query().Get("name")
		if len(name) > maxName {
			return "", nil, errors.New("name: it is too long for a group")
		}
		return "group " + name, func(ctx context.Context, k *kafkaSide) (any, error) { return k.group(ctx, name) }, nil
	}))
	data("/api/dashboard/records", d.shared(func(r *http.Request) (string, question, error) {
		topic := r.URL.Query().Get("topic")
		if topic == "" || len(topic) > maxName {
			return "", nil, errors.New("topic: a name is required")
		}
		partition, err := number(r, "partition", -1, -1, 1<<30)
		if err != nil {
			return "", nil, err
		}
		count, err := number(r, "count", maxTail, 1, maxTail)
		if err != nil {
			return "", nil, err
		}
		schemas, viewer := d.schemas(r.Context())
		if group := r.URL.Query().Get("dead_letters_of"); len(group) > maxName {
			return "", nil, errors.New("dead_letters_of: it is too long for a group")
		} else if group != "" {
			return fmt.Sprintf("letters %d %q %q %s", count, group, viewer, topic), func(ctx context.Context, k *kafkaSide) (any, error) {
				return k.deadLetters(ctx, topic, group, count, schemas)
			}, nil
		}
		level, err := isolation(r)
		if err != nil {
			return "", nil, err
		}
		return fmt.Sprintf("records %d %d %v %q %s", partition, count, level, viewer, topic), func(ctx context.Context, k *kafkaSide) (any, error) {
			return k.tail(ctx, topic, int32(partition), count, level, schemas)
		}, nil
	}))
	return mux
}

// maxName is as long as a name of a topic or group may be.
const maxName = 1 << 10

func number(r *http.Request, name string, without, least, most int) (int, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return without, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%s must be a number from %d to %d", name, least, most)
	}
	return n, nil
}

func isolation(r *http.Request) (kgo.IsolationLevel, error) {
	switch r.URL.Query().Get("isolation") {
	case "read_uncommitted":
		return kgo.ReadUncommitted(), nil
	case "", "read_committed":
		return kgo.ReadCommitted(), nil
	}
	return kgo.ReadUncommitted(), errors.New("isolation must be read_uncommitted or read_committed")
}

// shared answers a question that the Kafka protocol answers.
func (d *Dashboard) shared(parse func(r *http.Request) (key string, q question, err error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		key, q, err := parse(r)
		if errors.As(err, new(*access.DeniedError)) {
			respond(w, nil, err)
			return
		} else if err != nil {
			refuse(w, http.StatusBadRequest, err.Error(), "see docs/operations/monitoring.md")
			return
		}
		value, err := d.kafka.ask(r.Context(), key, q)
		if tail, ok := value.(*Tail); ok && err == nil {
			err = d.charge(r.Context(), auth.ConsumerByteRate, tail.bytes)
		}
		var unknown unknownError
		switch {
		case errors.Is(err, quota.ErrExceeded), errors.As(err, new(badRequest)):
			respond(w, nil, err)
		case errors.As(err, &unknown):
			refuse(w, http.StatusNotFound, err.Error(), "")
		case err != nil:
			d.unavailable(w, err)
		default:
			reply(w, http.StatusOK, d.viewer(r.Context()).reduce(value))
		}
	}
}

// unavailable refuses a request that the cluster could not answer.
func (d *Dashboard) unavailable(w http.ResponseWriter, err error) {
	w.Header().Set("Retry-After", "2")
	refuse(w, http.StatusServiceUnavailable, d.outage(err), "raftsman cluster health says what is wrong")
}

// respondRead is respond for a request that changes nothing.
func (d *Dashboard) respondRead(w http.ResponseWriter, value any, err error) {
	if status, _ := statusOf(err); status == http.StatusServiceUnavailable {
		d.unavailable(w, err)
		return
	}
	respond(w, value, err)
}

// place returns a place in a pool, or nil. The request's context ends when it has to give way.
func place(r *http.Request, pool *fair.Pool) *fair.Hold {
	request := owner.Of(r.Context())
	request.Interruptible()
	hold := pool.Hold(request.Client(), request)
	if !hold.Seize(1) {
		return nil
	}
	return &hold
}

// streamPlace is place for a response that may have no end.
func streamPlace(r *http.Request, pool *fair.Pool) *fair.Hold {
	if !owner.Of(r.Context()).Stream() {
		return nil
	}
	return place(r, pool)
}

// events sends messages until the client goes or the node stops.
func (d *Dashboard) events(w http.ResponseWriter, r *http.Request) {
	hold := streamPlace(r, d.viewers)
	if hold == nil {
		d.tooMany(w)
		return
	}
	defer hold.Release()
	viewer := d.viewer(r.Context())
	watcher := d.hub.join(viewer.filter())
	if watcher == nil {
		d.tooMany(w)
		return
	}
	defer d.hub.leave(watcher)
	rc := http.NewResponseController(w)
	if err := rc.SetReadDeadline(time.Time{}); err != nil { // or the request ends when its own has passed
		refuse(w, http.StatusInternalServerError, "can't stream", "")
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // of proxies
	for {
		select {
		case <-r.Context().Done():
			return
		case <-d.hub.done:
			return
		case body := <-watcher.c:
			if !viewer.mayWatch() || rc.SetWriteDeadline(time.Now().Add(sendTimeout)) != nil {
				return
			}
			if _, err := fmt.Fprintf(w, "data: %s\n\n", body); err != nil || rc.Flush() != nil {
				return
			}
		}
	}
}

// once sends the whole state.
func (d *Dashboard) once(w http.ResponseWriter, r *http.Request) {
	hold := place(r, d.viewers)
	if hold == nil {
		d.tooMany(w)
		return
	}
	defer hold.Release()
	watcher := d.hub.join(d.viewer(r.Context()).filter())
	if watcher == nil {
		d.tooMany(w)
		return
	}
	defer d.hub.leave(watcher)
	ctx, cancel := context.WithTimeout(r.Context(), stateTimeout)
	defer cancel()
	select {
	case body := <-watcher.c:
		w.Header().Set("Content-Type", "application/json")
		w.Write(body) // an error means that the client has gone
	case <-d.hub.done:
		refuse(w, http.StatusServiceUnavailable, "the node is stopping", "ask another node")
	case <-ctx.Done():
		refuse(w, http.StatusServiceUnavailable, "the state was not ready in time", "retry")
	}
}

func (d *Dashboard) tooMany(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "5")
	refuse(w, http.StatusServiceUnavailable, fmt.Sprintf("%d pages are open on this node already, or it is stopping or out of connections", maxWatchers), "close some, or open the dashboard of another node")
}

func reply(w http.ResponseWriter, status int, value any) {
	body, err := json.Marshal(value)
	if err != nil {
		status, body = http.StatusInternalServerError, []byte(`{"error":"can't encode the answer as JSON"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(body) // an error means that the client has gone
}

// refuse answers as the other paths of the HTTP port do.
func refuse(w http.ResponseWriter, status int, text, remedy string) {
	reply(w, status, struct {
		Error  string `json:"error"`
		Remedy string `json:"remedy,omitempty"`
	}{text, remedy})
}
