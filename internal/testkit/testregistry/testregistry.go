// Package testregistry is a schema registry in memory, with as much of Confluent's API as
// serializers need. It does not check schemas.
package testregistry

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"
)

// Reference names a schema that another imports.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

type entry struct {
	ID         int         `json:"id"`
	GUID       string      `json:"guid"`
	Subject    string      `json:"subject"`
	Version    int         `json:"version"`
	Type       string      `json:"schemaType"`
	Text       string      `json:"schema"`
	References []Reference `json:"references,omitempty"`
}

// Registry holds schemas. The zero value has no server: use its Handler.
type Registry struct {
	*httptest.Server

	mu      sync.Mutex
	entries []entry
}

// Start serves an empty registry at URL until Close or the end of the test.
func Start(t testing.TB) *Registry {
	r := new(Registry)
	r.Server = httptest.NewServer(r.Handler())
	t.Cleanup(r.Close)
	return r
}

// Add registers a subject's next version and returns its id. schemaType is AVRO, PROTOBUF or JSON.
func (r *Registry) Add(subject, schemaType, text string, refs ...Reference) int {
	return r.add(entry{Subject: subject, Type: schemaType, Text: text, References: refs}).ID
}

// Frame puts the prefix with a schema's id before data.
func Frame(id int, data []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), data...)
}

// GUID returns the GUID of the schema with this id.
func GUID(id int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012x", id) }

func (r *Registry) add(e entry) entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.ID, e.Version, e.Type = len(r.entries)+1, 1, cmp.Or(e.Type, "AVRO")
	e.GUID = GUID(e.ID)
	for _, old := range r.entries {
		if old.Subject == e.Subject {
			if old.Text == e.Text {
				return old
			}
			e.Version++
		}
	}
	r.entries = append(r.entries, e)
	return e
}

// Handler serves the API.
func (r *Registry) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /schemas/ids/{id}", r.get)
	mux.HandleFunc("GET /schemas/guids/{guid}", r.get)
	mux.HandleFunc("GET /subjects/{subject}/versions/{version}", r.get)
	mux.HandleFunc("POST /subjects/{subject}/versions", r.post)
	mux.HandleFunc("POST /subjects/{subject}", r.post)
	mux.HandleFunc("/", r.get) // finds nothing
	return mux
}

func (r *Registry) get(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	version := req.PathValue("version")
	for _, e := range slices.Backward(r.entries) {
		if req.PathValue("id") == strconv.Itoa(e.ID) || req.PathValue("guid") == e.GUID ||
			req.PathValue("subject") == e.Subject && (version == "latest" || version == strconv.Itoa(e.Version)) {
			_ = json.NewEncoder(w).Encode(e)
			return
		}
	}
	http.Error(w, `{"error_code":40403,"message":"not found"}`, http.StatusNotFound)
}

func (r *Registry) post(w http.ResponseWriter, req *http.Request) {
	e := entry{Subject: req.PathValue("subject")}
	if err := json.NewDecoder(req.Body).Decode(&e); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	_ = json.NewEncoder(w).Encode(r.add(e))
}
