package runner

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// talker is a mesh with a peer whose answers never end.
type talker struct{ sending }

func (talker) Ask(ctx context.Context, _ record.Node, _ []byte) ([]byte, error) {
	time.Sleep(time.Second)
	return replication.NewAnswer(store.Page{}, false), ctx.Err()
}

func TestAnAnswerWithoutAnEndIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"})
		if err != nil {
			t.Fatal(err)
		}
		r, err := New(Config{Node: "a", Store: db, Mesh: talker{}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*syncTime)
		defer cancel()
		if err := r.sync(ctx, "b", store.Question{}, store.Sync); err == nil || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the sync ended with %v", err)
		}
	})
}
