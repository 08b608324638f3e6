//go:build integration

package session

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// forgetful is a catalog that ignores removals: what an edge must not be.
type forgetful struct {
	visitor.Catalog

	mu   sync.Mutex
	seen map[string]catalog.Endpoint // by machine
}

func (f *forgetful) Lookup(app string) (catalog.View, bool) {
	view, ok := f.Catalog.Lookup(app)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range view.Endpoints {
		f.seen[e.Machine] = e
	}
	view.Endpoints = nil
	for _, e := range f.seen {
		if e.App == app {
			view.Endpoints = append(view.Endpoints, e)
		}
	}
	view.Candidates = view.Endpoints
	return view, ok
}

func TestAnEdgeThatIgnoresRemovalsIsFound(t *testing.T) {
	t.Parallel()
	s := small(t, filepath.Join(t.TempDir(), "dev"))
	s.Rate, s.Requests, s.checkWithin = 60, 100, time.Second
	s.edgeCatalog = func(c visitor.Catalog) visitor.Catalog {
		return &forgetful{Catalog: c, seen: map[string]catalog.Endpoint{}}
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := launch(ctx, t, s)
	await(t, done, func() bool { return s.tally.Report().StoppedMachine > 0 })
	stop() // it checks
	err := <-done
	if err == nil {
		t.Fatal("nothing was found")
	}
	for _, want := range []string{"edge requests: ", "stopped machine: the edge in iad chose iad/", "edge iad catalog: ", "unexpected iad/"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not say %q", err, want)
		}
	}
	r := readReport(t, s.Report)
	if r.OK || r.Edges.StoppedMachine == 0 || r.Edges.WrongMachine != 0 || r.Edges.Regions["iad"].StoppedMachine != r.Edges.StoppedMachine {
		t.Errorf("counted %+v", r.Edges)
	}
}
