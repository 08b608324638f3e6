package proxies

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/machine"
	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
	"github.com/firebreak-dev/firebreak/internal/lab/worker"
)

// The fronts that are no proxy.Kind.
const (
	goProxy   proxy.Kind = "go"
	proxyless proxy.Kind = "grpc"
)

// front is one example in front of an app of its own, so that it meets only its own faults.
type front struct {
	kind proxy.Kind
	app  fleet.App
	addr string                                           // of the proxy; empty for gRPC
	call func(context.Context, fleet.App) (string, error) // of gRPC; nil for a proxy

	machines []*machine.Machine // that the app has now
	former   []*machine.Machine // that it had before; a proxy may not have dropped them yet
}

func (f *front) is(kinds ...proxy.Kind) bool { return slices.Contains(kinds, f.kind) }

// request is what a front sends. The zero value is a GET on a new connection.
type request struct {
	path   string
	body   string // makes it a POST
	header http.Header
	client *http.Client
}

// requestWithin is less than the time for which a proxy waits for a response, so a request that
// hangs at a dead host fails.
const requestWithin = 50 * time.Second

var oneShot = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// The mixes of requests that traffic sends.
var (
	gets  = []request{{}}
	mixed = []request{{}, {body: "an order"}}
)

func (f *front) open(ctx context.Context, r request) (*http.Response, error) {
	method := http.MethodGet
	if r.body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+f.addr+r.path, strings.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	if req.Host = string(f.app) + ".example.com"; r.header != nil {
		req.Header = r.header
	}
	return cmp.Or(r.client, oneShot).Do(req)
}

// send returns the name of the machine that has answered, and the body of its answer.
func (f *front) send(ctx context.Context, r request) (name, body string, err error) {
	if f.kind == proxyless {
		name, err := f.call(ctx, f.app+":8080 "+fleet.App(r.path))
		return name, "", err
	}
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	resp, err := f.open(ctx, r)
	if err != nil {
		return "", "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || r.body != "" && string(text) != r.body) {
		err = fmt.Errorf("%s: status %d: %.100q", resp.Request.Method, resp.StatusCode, text)
	}
	return resp.Header.Get(worker.MachineHeader), string(text), err
}

// tally counts answers by the name of their machine.
type tally map[string]int

// traffic sends 100 requests a second, without waiting for their answers, until the answers so
// far are enough. It returns once all requests have ended, or with the first one that fails.
func (f *front) traffic(ctx context.Context, mix []request, enough func(tally) bool) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	tick, deadline := time.NewTicker(10*time.Millisecond), time.After(2*time.Minute)
	defer tick.Stop()
	var (
		open sync.WaitGroup
		done atomic.Bool
		mu   sync.Mutex
		got  = tally{}
	)
	for i := 0; !done.Load() && ctx.Err() == nil; i++ {
		open.Go(func() {
			name, _, err := f.send(ctx, mix[i%len(mix)])
			if err != nil {
				fail(err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if got[name]++; enough(got) {
				done.Store(true)
			}
		})
		select {
		case <-tick.C:
		case <-deadline:
			fail(context.DeadlineExceeded)
		}
	}
	if open.Wait(); ctx.Err() != nil {
		return fmt.Errorf("%w; answers so far: %v", context.Cause(ctx), got)
	}
	return nil
}

// answers is enough after n answers.
func answers(n int) func(tally) bool {
	return func(tally) bool { n--; return n <= 0 }
}

// reach is enough once each of these machines has answered.
func reach(machines ...*machine.Machine) func(tally) bool {
	return func(t tally) bool {
		return !slices.ContainsFunc(machines, func(m *machine.Machine) bool { return t[m.Name] == 0 })
	}
}

// onlyAt is enough after n answers in a row from these machines.
func onlyAt(n int, machines ...*machine.Machine) func(tally) bool {
	inARow, before := 0, 0
	return func(t tally) bool {
		sum := 0
		for _, m := range machines {
			sum += t[m.Name]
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
func evenly(n int, machines ...*machine.Machine) func(tally) bool {
	return func(t tally) bool {
		sum := 0
		for _, m := range machines {
			sum += t[m.Name]
		}
		return sum >= n && !slices.ContainsFunc(machines, func(m *machine.Machine) bool {
			share := float64(t[m.Name]*len(machines)) / float64(sum)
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
