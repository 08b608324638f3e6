package watch_test

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/router/canary"
	"github.com/firebreak-dev/firebreak/router/watch"
)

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
