package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(v *View, want error) {
			t.Helper()
			s := &Store{subs: map[*subscription]bool{}}
			s.view.Store(v)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if s.CatchUp(ctx, 5); ctx.Err() != nil {
				t.Error("CatchUp has used up the request's time")
			}
			if err := s.AwaitRevision(ctx, 5); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		f(&View{Revision: 5}, nil)
		f(&View{Revision: 4}, context.DeadlineExceeded)
	})
}
