package visitor

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Bounds.
const (
	maxUnderWay   = 256                    // requests at one time; further ones are not sent
	requestWithin = 5 * time.Second        // of one request
	excusable     = time.Second            // a failure after a shorter wait is never excused
	appsEvery     = 250 * time.Millisecond // between two calls of Found
)

// UsersConfig of SendRequests.
type UsersConfig struct {
	Rate  float64                // requests per second
	Edges []string               // their host:port
	Lost  func(edge string) bool // reports whether an edge hangs or has crashed, only to count it; nil for never
	Tally *Tally
	Found func(at time.Time) map[fleet.App][]fleet.Region // apps with a machine that should be found at a time, and its regions
	Pulse *Pulse                                          // of this process
	Seed  uint64

	// Judged is the part of Found against whose regions a failed request counts. Any other
	// failure counts only in the sum. Nil means Found.
	Judged func(at time.Time) map[fleet.App][]fleet.Region
}

// users send requests for random apps through the edges of a fleet. When a request is sent
// does not depend on earlier answers, nor does the edge: they are spread over all edges as by a
// load balancer without health checks.
type users struct {
	UsersConfig
	client *http.Client
}

// SendRequests sends requests until ctx ends, and waits for those under way.
func SendRequests(ctx context.Context, cfg UsersConfig) error {
	if cfg.Lost == nil {
		cfg.Lost = func(string) bool { return false }
	}
	u := &users{cfg, &http.Client{
		Timeout:   requestWithin,
		Transport: &http.Transport{MaxIdleConnsPerHost: maxUnderWay, IdleConnTimeout: 30 * time.Second},
	}}
	defer u.client.CloseIdleConnections()
	var underWay sync.WaitGroup
	defer underWay.Wait()
	slots := make(chan struct{}, maxUnderWay)
	rnd := rand.New(rand.NewPCG(u.Seed, 0x6c6f6164))
	var apps []fleet.App
	var looked time.Time
	for limit := devfleet.Rate(time.Now(), u.Rate); limit.Wait(ctx) == nil; {
		if now := time.Now(); now.Sub(looked) >= appsEvery {
			apps, looked = slices.Sorted(maps.Keys(u.Found(now))), now
		}
		if len(apps) == 0 {
			continue // an app without any machine is not asked for
		}
		app, at := apps[rnd.IntN(len(apps))], u.Edges[rnd.IntN(len(u.Edges))]
		select {
		case slots <- struct{}{}:
		default: // too many are under way
			continue
		}
		underWay.Go(func() {
			defer func() { <-slots }()
			u.ask(context.WithoutCancel(ctx), app, at)
		})
	}
	return nil
}

// ask sends one request through an edge, and counts its result.
func (u *users) ask(ctx context.Context, app fleet.App, at string) {
	lost := u.Lost(at)
	route := judge.Route{Proxy: at, App: app, Send: u.sender(at)}
	result := route.Try(ctx)
	u.count(result, lost || u.Lost(at))
}

// sender returns the Sender for an edge. Its errors include the body of the answer, in which an
// edge says why it found no machine.
func (u *users) sender(at string) judge.Sender {
	return func(ctx context.Context, app fleet.App) (judge.Machine, error) {
		m, body, err := judge.Request{Host: string(app), Client: u.client}.Do(ctx, at, app)
		if err != nil && body != "" {
			err = fmt.Errorf("%w: %s", err, strings.TrimSpace(body))
		}
		return m, err
	}
}

// count adds a result to the tally. A failed request counts for every region that has a machine
// that should have answered. It does not count if the app has lost its last such machine
// meanwhile. It is excused if this process hardly ran while it waited. Neither applies at a lost
// edge, where it fails in any case. An answer of the wrong app is always an error.
func (u *users) count(r judge.Result, lostEdge bool) {
	if !r.Failed() && !r.WrongApp() {
		u.Tally.Add(Counts{Requests: 1}, "", r.Machine.Region)
		return
	}
	app := r.Route.App
	regions := u.Found(r.Sent)[app]
	c := Counts{Requests: 1, Errors: 1}
	err := r.Err
	switch {
	case r.WrongApp():
		c.WrongApp = 1
		err = r.Check()
	case lostEdge:
		c.LostEdge = 1
	case len(regions) == 0:
		return
	case r.Took > excusable && 2*u.Pulse.Lost(r.Sent, r.Sent.Add(r.Took)) > r.Took:
		c = Counts{Requests: 1, Excused: 1}
	}
	if u.Judged != nil {
		regions = u.Judged(r.Sent)[app]
	}
	u.Tally.Add(c, fmt.Sprintf("app %s, after %v: %v", app, r.Took.Round(time.Millisecond), err), regions...)
}
