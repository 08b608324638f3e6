package watch_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// forgetful is a store whose feed loses its place once, after lose is set.
type forgetful struct {
	store.Store
	lose *atomic.Bool
}

type forgetfulFeed struct {
	store.Feed
	lose *atomic.Bool
}

func (s forgetful) Feed(from store.Position) (store.Feed, error) {
	feed, err := s.Store.Feed(from)
	return forgetfulFeed{feed, s.lose}, err
}

func (f forgetfulFeed) Next(ctx context.Context) ([]store.Entry, error) {
	entries, err := f.Feed.Next(ctx)
	if err == nil && f.lose.Swap(false) {
		return nil, store.ErrResync
	}
	return entries, err
}

// overtaken is a store that calls a function after it has taken a snapshot.
type overtaken struct {
	store.Store
	after func()
}

func (s overtaken) Snapshot(ctx context.Context) (store.Snapshot, error) {
	defer s.after()
	return s.Store.Snapshot(ctx)
}

func TestRowThatIsWrittenWhileAResyncReadsItsTableIsSent(t *testing.T) {
	var lose, write atomic.Bool
	n := startOver(t, &memstore.Disk{}, nil, func(s store.Store) store.Store { return forgetful{s, &lose} })
	n.srv.Reader.Store = overtaken{n.store, func() {
		if write.Swap(false) {
			n.put(mach("late", "web"))
		}
	}}
	c := n.watch(&regionv1.WatchInterest{Id: 1, What: &regionv1.WatchInterest_Table{Table: table.Machines}})
	c.until(synced)

	lose.Store(true)
	write.Store(true)
	n.put(mach("early", "web"))
	var ids []string
	c.until(func(ev *regionv1.WatchResponse) bool {
		if values := ev.GetRow().GetRow().GetValues(); len(values) > 0 {
			ids = append(ids, string(values[1].GetText()))
		}
		return synced(ev)
	})
	if !slices.Contains(ids, "late") {
		t.Errorf("the new snapshot has the rows %q", ids)
	}
}
