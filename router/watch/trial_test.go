package watch_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/router/canary"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// Rows stay on trial for as long as only older catalogs watch. Each that joins must not make the
// router show all of them again.
func TestASilentWatcherThatJoinsCausesNoOrders(t *testing.T) {
	r, c := watch.NewRegion("iad"), canary.New()
	r.UseCanaries()
	orders := func() int {
		for _, n := range r.TakeNotes() {
			c.Note(n)
		}
		all := c.Orders("iad")
		r.Obey(all)
		return len(all)
	}
	r.Add(c.Join(canary.Hello{}), "web", at(0))
	r.Connected(1, at(0))
	feed(t, r, fit, begin(1), machine(1, "m1", 1), machine(1, "m2", 1), synced(1))
	if n := orders(); n != 2 {
		t.Fatalf("%d orders for two machines", n)
	}
	second := c.Join(canary.Hello{})
	r.Add(second, "web", at(0))
	if n := orders(); n != 0 {
		t.Errorf("%d orders for a second watcher", n)
	}
	if events, _ := r.Drain(second, 10, at(0)); !slices.ContainsFunc(events, func(e watch.Event) bool { return e.Kind == watch.Synced }) {
		t.Errorf("the second watcher got %+v", events)
	}
}

// An order waits until its region takes it.
func TestARowWithoutACanaryDoesNotReachAProxyThatJoinsMeanwhile(t *testing.T) {
	r, c := watch.NewRegion("iad"), canary.New()
	r.UseCanaries()
	r.Add(c.Join(canary.Hello{}), "web", at(0))
	r.Connected(1, at(0))
	feed(t, r, fit, begin(1), machine(1, "m1", 1), synced(1))
	for _, n := range r.TakeNotes() {
		c.Note(n)
	}
	proxy := c.Join(canary.Hello{Name: "p1"})
	r.SetRole(proxy, watch.Answering)
	r.Add(proxy, "web", at(0))
	r.Obey(c.Orders("iad"))
	if events, _ := r.Drain(proxy, 10, at(0)); slices.ContainsFunc(events, func(e watch.Event) bool { return e.Kind == watch.Upsert }) {
		t.Errorf("the proxy got %+v", events)
	}
}

// BenchmarkChange measures what a router's cores do for one change of an app of 1,000
// machines, until all of 30 subscribers have taken it.
func BenchmarkChange(b *testing.B) {
	for _, mode := range []string{"off", "silent", "answering"} {
		b.Run("canaries="+mode, func(b *testing.B) {
			r, c := watch.NewRegion("iad"), canary.New()
			if mode != "off" {
				r.UseCanaries()
			}
			for i := range 30 {
				hello, role := canary.Hello{}, watch.Silent
				if mode == "answering" {
					hello.Name, role = fmt.Sprint("p", i), watch.Answering
				}
				sub := c.Join(hello)
				r.SetRole(sub, role)
				r.Add(sub, "web", at(0))
			}
			r.Connected(1, at(0))
			_, _, _ = r.Handle(fit, at(0)), r.Handle(begin(1), at(0)), r.Handle(synced(1), at(0))
			b.ReportAllocs()
			for i := uint64(0); b.Loop(); i++ {
				_ = r.Handle(machine(1, fmt.Sprint("m", i%1000), i), at(0))
				for _, n := range r.TakeNotes() {
					c.Note(n)
				}
				for _, sub := range c.TakeToWake() {
					batch := c.Take(sub)
					r.Try(sub, batch.Changes)
					c.Answer(sub, batch.End, "")
				}
				r.Obey(c.Orders("iad"))
				for _, sub := range r.TakeToWake() {
					r.Drain(sub, 256, at(0))
				}
			}
		})
	}
}
