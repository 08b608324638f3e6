//go:build integration

package proxies

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
)

// The fronts that are no realproxy.Kind.
const (
	goProxy   realproxy.Kind = "go"
	proxyless realproxy.Kind = "grpc"
)

// front is one example in front of an app of its own, so that it meets only its own faults.
type front struct {
	kind realproxy.Kind
	app  fleet.App
	addr string       // of the proxy; empty for gRPC
	call judge.Sender // of gRPC; nil for a proxy

	machines []*testapp.Machine // that the app has now
	former   []*testapp.Machine // that it had before; a proxy may not have dropped them yet
}

func (f *front) is(kinds ...realproxy.Kind) bool { return slices.Contains(kinds, f.kind) }

// The mixes of requests that traffic sends.
var (
	gets  = []judge.Request{{}}
	mixed = judge.Mixed
)

// send returns the machine that has answered, and the body of its answer.
func (f *front) send(ctx context.Context, r judge.Request) (m judge.Machine, body string, err error) {
	if f.kind == proxyless {
		m, err := f.call(ctx, f.app+":8080 "+fleet.App(r.Path))
		return m, "", err
	}
	return r.Do(ctx, f.addr, f.app)
}

// tally counts answers by their machine.
type tally map[fleet.MachineID]int

// traffic sends 100 requests a second, without waiting for their answers, until the answers so
// far are enough or a request fails. It returns once all requests have ended.
func (f *front) traffic(ctx context.Context, mix []judge.Request, enough func(tally) bool) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	app, _, _ := strings.Cut(string(f.app), "+") // without the tag
	route := judge.Route{Proxy: string(f.kind), App: fleet.App(app), Send: judge.HTTP(f.addr, mix...), Every: 10 * time.Millisecond}
	if f.kind == proxyless { // its calls take turns, and a failure cancels those that wait
		route.Send = func(context.Context, fleet.App) (judge.Machine, error) { return f.call(ctx, f.app+":8080") }
	}
	sending, stop := context.WithCancel(ctx)
	defer stop()
	got := tally{}
	judge.Run(sending, func(r judge.Result) {
		if err := r.Check(); err != nil {
			fail(err)
			return
		}
		got[r.Machine.ID]++
		if enough(got) {
			stop()
		}
	}, route)
	if ctx.Err() != nil {
		return fmt.Errorf("%w; answers so far: %v", context.Cause(ctx), got)
	}
	return nil
}

// answers is enough after n answers.
func answers(n int) func(tally) bool {
	return func(tally) bool { n--; return n <= 0 }
}

// reach is enough once each of these machines has answered.
func reach(machines ...*testapp.Machine) func(tally) bool {
	return func(t tally) bool {
		return !slices.ContainsFunc(machines, func(m *testapp.Machine) bool { return t[m.ID] == 0 })
	}
}

// onlyAt is enough after n answers in a row from these machines.
func onlyAt(n int, machines ...*testapp.Machine) func(tally) bool {
	inARow, before := 0, 0
	return func(t tally) bool {
		sum := 0
		for _, m := range machines {
			sum += t[m.ID]
		}
		if sum == before { // another machine has given the newest answer
			inARow = 0
		} else {
			inARow++
		}
		before = sum
		return inARow >= n
	}
}

// evenly is enough once the machines have n answers together, and each has its share within a
// quarter. A proxy that picks at random gets there in the end, and an unfair one does not.
func evenly(n int, machines ...*testapp.Machine) func(tally) bool {
	return func(t tally) bool {
		sum := 0
		for _, m := range machines {
			sum += t[m.ID]
		}
		return sum >= n && !slices.ContainsFunc(machines, func(m *testapp.Machine) bool {
			share := float64(t[m.ID]*len(machines)) / float64(sum)
			return share < 0.75 || share > 1.25
		})
	}
}

// arrivals returns how many requests for a path the machines have got.
func (f *front) arrivals(path string) (n int) {
	for _, m := range f.machines {
		n += m.Requests(path)
	}
	return n
}
