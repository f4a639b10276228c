package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/registry/catalog"
	"github.com/raftsman/raftsman/internal/schema"
)

// A registryCall sends a request to one node. A refusal is a *catalog.Error.
type registryCall func(ctx context.Context, method, path string, in, out any) error

// registryAt waits longer than a node waits for a leader.
func registryAt(client *adminclient.Client, addr string) registryCall {
	return func(ctx context.Context, method, path string, in, out any) error {
		ctx, cancel := context.WithTimeout(ctx, 6*time.Second)
		defer cancel()
		request := adminclient.Request{Method: method, Addr: addr, Path: schema.RegistryPath + path}
		if in != nil {
			request.Body, _ = json.Marshal(in) // a schema
		}
		resp, err := client.Do(ctx, request, 16<<20)
		if err != nil {
			return err
		}
		if resp.Code != http.StatusOK {
			return catalog.Errorf(resp.Code, "%s %s at %s: %s: %.300s", method, path, addr, resp.Status, resp.Body)
		}
		return json.Unmarshal(resp.Body, out)
	}
}

// schemaLedger has what the schema registry has acknowledged. It is safe for concurrent use.
type schemaLedger struct {
	mu       sync.Mutex
	texts    map[int]string // by id, also those that were lost
	versions []registration
}

// A registration may be lost only together with its era. That of era safeEra must stay.
type registration struct {
	catalog.Version
	era int
}

const safeEra = -1

// register sends one of 300 compatible schemas, so that lost ones are registered again. Only a violation matters to callers.
func (l *schemaLedger) register(ctx context.Context, call registryCall, rnd *rand.Rand, era int) error {
	subject, in := fmt.Sprint("subject-", rnd.IntN(20)), catalog.Schema{Text: fmt.Sprintf(`{"type":"record","name":"R","doc":"%d","fields":[]}`, rnd.IntN(300))}
	var v catalog.Version
	if err := call(ctx, http.MethodPost, "/subjects/"+subject+"/versions", in, &v); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.texts == nil {
		l.texts = map[int]string{}
	}
	if v.Text = cmp.Or(l.texts[v.ID], in.Text); v.Text != in.Text {
		return violates(idsAreUnique, fmt.Errorf("id %d was given to %s and to %s", v.ID, v.Text, in.Text))
	}
	l.texts[v.ID] = v.Text
	if r := (registration{v, era}); !slices.ContainsFunc(l.versions, func(old registration) bool { return old.same(r) && old.era == era }) {
		l.versions = append(l.versions, r)
	}
	return nil
}

func (r registration) same(other registration) bool {
	return r.SubjectVersion == other.SubjectVersion && r.ID == other.ID
}

func (l *schemaLedger) all() []registration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.versions)
}

// probe reads a schema that must exist, during faults. Any failure but "not found" is in order.
func (l *schemaLedger) probe(ctx context.Context, call registryCall, rnd *rand.Rand) error {
	safe := slices.DeleteFunc(l.all(), func(r registration) bool { return r.era != safeEra })
	if len(safe) == 0 {
		return nil
	}
	want := pick(rnd, safe)
	var got catalog.Schema
	err := call(ctx, http.MethodGet, fmt.Sprint("/schemas/ids/", want.ID), nil, &got)
	if refusal, ok := errors.AsType[*catalog.Error](err); ok && refusal.Status() == http.StatusNotFound || err == nil && got.Text != want.Text {
		return violates(schemasStay, fmt.Errorf("id %d of %s gave %q: %w", want.ID, want.SubjectVersion, got.Text, err))
	}
	return err
}

// verify compares the ledger with the registries of settled clusters. It forgets what was lost with its era, and
// requires the rest from now on.
func (l *schemaLedger) verify(ctx context.Context, lost func(era int) bool, sites ...registryCall) error {
	kept := l.all()
	for _, call := range sites {
		var stored []catalog.Version
		if len(kept) == 0 {
			break
		}
		if err := call(ctx, http.MethodGet, "/schemas", nil, &stored); err != nil {
			return violates(partitionsWork, err)
		}
		have := map[catalog.SubjectVersion]int{}
		for _, v := range stored {
			if have[v.SubjectVersion] = v.ID; cmp.Or(l.texts[v.ID], v.Text) != v.Text {
				return violates(idsAreUnique, fmt.Errorf("id %d named %s, and now names %s", v.ID, l.texts[v.ID], v.Text))
			}
		}
		kept = slices.DeleteFunc(kept, func(r registration) bool { return have[r.SubjectVersion] != r.ID && r.era != safeEra && lost(r.era) })
		for _, r := range kept {
			if have[r.SubjectVersion] != r.ID {
				return violates(schemasStay, fmt.Errorf("%s had the id %d, and now has %d", r.SubjectVersion, r.ID, have[r.SubjectVersion]))
			}
		}
	}
	for i := range kept {
		kept[i].era = safeEra
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.versions = kept
	return nil
}
