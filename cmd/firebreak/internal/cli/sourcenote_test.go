package cli_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	daemon "github.com/firebreak-dev/firebreak/region/worker"
)

func TestStatusNamesAGuessedPortAndExplainAServiceWithoutPods(t *testing.T) {
	t.Parallel()
	s := newServed(t, "iad")
	var chosen atomic.Bool
	list := func(context.Context) ([]daemon.Machine, error) {
		web := daemon.Machine{
			ID: "web-1", App: "web", Addresses: []string{"10.0.0.1"},
			Services: []daemon.Service{{Name: "admin", Port: 9090}, {Name: "http", Port: 9090}, {Name: "web", Port: 80}},
		}
		if !chosen.Load() {
			web.Guess = "9090 is a guess"
		}
		idle := daemon.Machine{ID: "shop/blog", App: "blog", Err: daemon.ErrNoMachines, Result: "the Service shop/blog has no pods"}
		return []daemon.Machine{web, idle}, nil
	}
	d, err := daemon.New(daemon.Config{Socket: s.workers["iad"].socket, Sources: []daemon.Source{{Name: "pods", List: list}}})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = d.Run(t.Context()) })
	t.Cleanup(running.Wait)

	const notice = "notice: node iad/iad-1: app web: 9090 is a guess."
	status := words("status", s.flags...)
	comesTo(t, func(o outcome) bool { return ok(o) && strings.Contains(o.out, notice) }, status...)
	comesTo(t, func(o outcome) bool {
		return strings.Contains(o.out, "The service http of web-1 is port 9090 (admin), not 80 (web).")
	}, words("explain web", s.flags...)...)
	got := comesTo(t, func(o outcome) bool {
		return o.code == exit.NotFound && strings.Contains(o.out, "in iad, the Service shop/blog has no pods")
	}, words("explain blog", s.flags...)...)
	if strings.Contains(got.err, "label") {
		t.Errorf("explain blames the label: %v", got)
	}

	chosen.Store(true)
	d.Changed()
	comesTo(t, func(o outcome) bool { return ok(o) && !strings.Contains(o.out, notice) }, status...)
}
