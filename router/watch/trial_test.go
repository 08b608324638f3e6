package watch_test

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// A proxy that is far away gets a new app after one round trip to the canary, not two.
func TestASnapshotIsOneTrial(t *testing.T) {
	r := watch.NewRegion("iad")
	r.UseCanaries()
	r.Add(1, "web", at(0))
	r.Connected(1, at(0))
	r.TakeNotes()
	feed(t, r, ready, begin(1), machine(1, "m1", 1), machine(1, "m2", 1))
	during := len(r.TakeNotes())
	feed(t, r, synced(1))
	if after := len(r.TakeNotes()); during != 0 || after != 2 {
		t.Errorf("%d notes during the snapshot and %d at its end, want 0 and 2", during, after)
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
					hello.Name, hello.Checks, role = fmt.Sprint("p", i), true, watch.Answering
				}
				sub := c.Join(hello)
				r.SetRole(sub, role)
				r.Add(sub, "web", at(0))
			}
			r.Connected(1, at(0))
			_, _, _ = r.Handle(ready, at(0)), r.Handle(begin(1), at(0)), r.Handle(synced(1), at(0))
			b.ReportAllocs()
			for i := uint64(0); b.Loop(); i++ {
				_ = r.Handle(machine(1, fmt.Sprint("m", i%1000), i), at(0))
				c.Note(r.TakeNotes()...)
				for _, sub := range c.TakeToWake() {
					batch := c.Take(sub)
					for _, changes := range batch.Changes {
						r.Try(sub, changes)
					}
					c.Answer(sub, batch.End, "")
				}
				r.Obey(c.Orders("iad"))
				for _, sub := range r.TakeToWake() {
					r.Drain(nil, sub, 256, at(0))
				}
			}
		})
	}
}
