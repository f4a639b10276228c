package httpapi

import (
	"context"
	"errors"
	"maps"
	"net/http"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/recopy"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/switchover"
)

// Mirrors manages the copies of other clusters. mirror.Service documents the methods.
type Mirrors interface {
	Create(ctx context.Context, name string, m cluster.Mirror, acceptLoss bool) error
	Update(ctx context.Context, name string, change func(*cluster.Mirror), acceptLoss bool) error
	Pause(ctx context.Context, name string) error
	Resume(ctx context.Context, name string) error
	Promote(ctx context.Context, name string, p cluster.Promotion) error
	Delete(ctx context.Context, name string) error
	Switch(ctx context.Context, name string, req switchover.Request) (switchover.Site, error)
	Recopy(ctx context.Context, name string, req recopy.Request) (recopy.Response, error)
	List(ctx context.Context) ([]report.Mirror, error)
	Status(ctx context.Context, name string, partitions bool) (report.Mirror, error)
}

// MirrorList is the response to GET /mirrors.
type MirrorList struct {
	Mirrors []report.Mirror `json:"mirrors"`
}

// MirrorChanged is the response to a change of a mirror.
type MirrorChanged struct {
	Name   string `json:"name"`
	Result string `json:"result"` // created, updated, paused, resumed, promoting or deleted
}

// MirrorCreation is the body of POST /mirrors/NAME.
type MirrorCreation struct {
	cluster.Mirror
	// AcceptLoss lets Config compact records that the source keeps.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// MirrorUpdate is the body of POST /mirrors/NAME/update. Absent fields keep their values.
type MirrorUpdate struct {
	From              *[]string          `json:"from,omitempty"`
	Topics            *[]string          `json:"topics,omitempty"`
	Exclude           *[]string          `json:"exclude,omitempty"`
	Credentials       *string            `json:"credentials,omitempty"`
	ACLs              *bool              `json:"acls,omitempty"`
	Rate              *int64             `json:"rate,omitempty"`
	ReplicationFactor *int16             `json:"replication_factor,omitempty"`
	Config            map[string]*string `json:"config,omitempty"` // merged; null removes a setting
	// AcceptLoss lets Config delete records that were copied.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// Apply changes a definition, but not the slices and maps that it had.
func (u MirrorUpdate) Apply(m *cluster.Mirror) {
	assign(&m.From, u.From)
	assign(&m.Topics, u.Topics)
	assign(&m.Exclude, u.Exclude)
	assign(&m.Credentials, u.Credentials)
	assign(&m.ACLs, u.ACLs)
	assign(&m.Rate, u.Rate)
	assign(&m.ReplicationFactor, u.ReplicationFactor)
	config := make(map[string]string)
	maps.Copy(config, m.Config)
	for name, value := range u.Config {
		if delete(config, name); value != nil {
			config[name] = *value
		}
	}
	m.Config = config
}

func assign[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}

// mirrors adds the paths of Options.Mirrors.
func mirrors(mux routes, opts Options) {
	m := opts.Mirrors
	route := func(pattern string, status int, f func(r *http.Request, name string) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			answer(w, r, opts, status, func(r *http.Request) (any, error) {
				if err := byProgram(r); err != nil && r.Method == http.MethodPost {
					return nil, err
				}
				result, err := f(r, r.PathValue("name"))
				if refused, ok := errors.AsType[report.Refusal](err); ok {
					return nil, visibleRefusal(refused, describer(r, opts))
				}
				return result, err
			})
		})
	}
	route("GET /mirrors", http.StatusOK, func(r *http.Request, _ string) (any, error) {
		all, err := m.List(r.Context())
		list := MirrorList{Mirrors: []report.Mirror{}}
		for _, status := range all {
			list.Mirrors = append(list.Mirrors, visibleMirror(status, describer(r, opts)))
		}
		return list, err
	})
	route("GET /mirrors/{name}", http.StatusOK, func(r *http.Request, name string) (any, error) {
		partitions := r.URL.Query().Get("partitions")
		if partitions != "" && partitions != "true" && partitions != "false" {
			return nil, refusal(http.StatusBadRequest, "the parameter partitions is invalid", "use true or false")
		}
		status, err := m.Status(r.Context(), name, partitions == "true")
		return visibleMirror(status, describer(r, opts)), err
	})
	route("POST /mirrors/{name}", http.StatusCreated, withBody(func(ctx context.Context, name string, c MirrorCreation) (any, error) {
		return MirrorChanged{name, "created"}, m.Create(ctx, name, c.Mirror, c.AcceptLoss)
	}))
	route("POST /mirrors/{name}/validate", http.StatusOK, withBody(func(ctx context.Context, name string, c MirrorCreation) (any, error) {
		return opts.Preflight(ctx, name, c.Mirror)
	}))
	route("POST /mirrors/{name}/update", http.StatusOK, withBody(func(ctx context.Context, name string, u MirrorUpdate) (any, error) {
		return MirrorChanged{name, "updated"}, m.Update(ctx, name, u.Apply, u.AcceptLoss)
	}))
	route("POST /mirrors/{name}/promote", http.StatusOK, withBody(func(ctx context.Context, name string, p cluster.Promotion) (any, error) {
		return MirrorChanged{name, "promoting"}, m.Promote(ctx, name, p)
	}))
	route("POST /mirrors/{name}/switch", http.StatusOK, withBody(func(ctx context.Context, name string, req switchover.Request) (any, error) {
		return m.Switch(ctx, name, req)
	}))
	route("POST /mirrors/{name}/recopy", http.StatusOK, withBody(func(ctx context.Context, name string, req recopy.Request) (any, error) {
		return m.Recopy(ctx, name, req)
	}))
	for verb, change := range map[string]func(context.Context, string) error{"pause": m.Pause, "resume": m.Resume, "delete": m.Delete} {
		route("POST /mirrors/{name}/"+verb, http.StatusOK, func(r *http.Request, name string) (any, error) {
			if r.ContentLength != 0 { // a field such as "topics" must not be ignored
				if err := body(r, &struct{}{}); err != nil {
					return nil, err
				}
			}
			return MirrorChanged{name, verb + "d"}, change(r.Context(), name)
		})
	}
}

func withBody[T any](f func(ctx context.Context, name string, in T) (any, error)) func(*http.Request, string) (any, error) {
	return func(r *http.Request, name string) (any, error) {
		var in T
		if err := body(r, &in); err != nil {
			return nil, err
		}
		return f(r.Context(), name, in)
	}
}
