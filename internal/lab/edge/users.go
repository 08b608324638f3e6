package edge

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/judge"
)

// Bounds.
const (
	maxUnderWay   = 256                    // requests at one time; further ones are not sent
	requestWithin = 5 * time.Second        // of one request
	excusable     = time.Second            // a failure after a shorter wait is never excused
	maxBody       = 1 << 10                // bytes of an answer that are looked at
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
	for limit := lab.Rate(time.Now(), u.Rate); limit.Wait(ctx) == nil; {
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

// ask sends one request and counts what became of it. A failed one counts for every region
// that has a machine that should have answered. It does not count if the app has lost its
// last such machine meanwhile. It is excused if this process hardly ran while it waited.
// Neither applies at a lost edge, where it fails in any case.
func (u *users) ask(ctx context.Context, app fleet.App, at string) {
	begun, lost := time.Now(), u.Lost(at)
	region, err := u.get(ctx, app, at)
	if err == nil {
		u.Tally.Add(Counts{Requests: 1}, "", region)
		return
	}
	regions, lost := u.Found(begun)[app], lost || u.Lost(at)
	if len(regions) == 0 && !lost {
		return
	}
	if u.Judged != nil {
		regions = u.Judged(begun)[app]
	}
	now, c := time.Now(), Counts{Requests: 1, Errors: 1}
	waited := now.Sub(begun)
	if lost {
		c.LostEdge = 1
	} else if waited > excusable && 2*u.Pulse.Lost(begun, now) > waited {
		c = Counts{Requests: 1, Excused: 1}
	}
	u.Tally.Add(c, fmt.Sprintf("app %s, after %v: %v", app, waited.Round(time.Millisecond), err), regions...)
}

// get returns the region of the machine that answered.
func (u *users) get(ctx context.Context, app fleet.App, at string) (fleet.Region, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+at+"/", nil)
	if err != nil {
		return "", err
	}
	req.Host = string(app)
	resp, err := u.client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %s: %s", resp.Status, bytes.TrimSpace(body))
	}
	return judge.MachineOf(resp.Header).Region, err
}
