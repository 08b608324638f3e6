package visitor

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/fakeworker"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

const (
	maxSilent = 3               // machines of one request that do not answer
	maxTries  = 32              // machines of one request: a refusal costs nothing
	forgiven  = 2 * time.Second // how long an edge may still choose a machine after the machine's node knew of its stop
	httpPort  = "http"          // name of the service that is asked
)

// RoundTrip passes a request on to a machine of its app, and counts the result.
func (e *Edge) RoundTrip(req *http.Request) (*http.Response, error) {
	app, err := e.appOf(req)
	if err != nil {
		return nil, err
	}
	resp, err := e.send(req, app)
	if errors.Is(err, errNoMachine) && needsRoute(req) { // a job has no route, and may end while a request is on its way
		e.count(app, netip.AddrPort{}, true)
	}
	return resp, err
}

// count tells the catalog of one try.
func (e *Edge) count(app string, at netip.AddrPort, failed bool) {
	switch {
	case e.cfg.Count == nil:
	case failed:
		e.cfg.Count(app, at, 1, 1)
	default:
		e.cfg.Count(app, at, 1, 0)
	}
}

func hostOf(req *http.Request) string { return (&url.URL{Host: req.Host}).Hostname() }

func needsRoute(req *http.Request) bool { return strings.Contains(hostOf(req), ".") }

// appOf returns the app of a request. A host without a dot is the name of an app, and any other needs a route.
func (e *Edge) appOf(req *http.Request) (string, error) {
	if !needsRoute(req) {
		return hostOf(req), nil
	}
	if e.cfg.Routes != nil {
		if route, found := e.cfg.Routes().Match(req.Host, req.URL.EscapedPath()); found {
			return route.App, nil
		}
	}
	return "", errNoRoute
}

// send tries the machines of an app until one answers.
func (e *Edge) send(req *http.Request, app string) (resp *http.Response, err error) {
	endpoints := e.choose(app)
	if len(endpoints) == 0 {
		return nil, errNoMachine
	}
	tries := min(len(endpoints), maxTries)
	if req.Body != nil && req.Body != http.NoBody {
		tries = 1 // its body can be read only once
	}
	silent := 0
	for i, ep := range endpoints[:tries] {
		if i > 0 {
			e.cfg.Tally.Add(Counts{Retries: 1}, "", fleet.Region(ep.Region))
		}
		resp, err = e.try(req, ep)
		at, _ := target(ep)
		if err == nil {
			e.count(app, at, resp.StatusCode >= http.StatusInternalServerError)
			return resp, nil
		}
		if !errors.Is(err, errStopped) { // a simulated machine stops without draining, which is no fault of its release
			e.count(app, at, true)
			silent++
			elsewhereFirst(ep, endpoints[i+1:])
		}
		if silent == maxSilent || req.Context().Err() != nil {
			break
		}
	}
	return nil, err
}

// elsewhereFirst moves machines to the end that are on the same worker as one that did not
// answer: the whole host may be gone.
func elsewhereFirst(silent catalog.Endpoint, rest []catalog.Endpoint) {
	beside := func(ep catalog.Endpoint) int {
		if ep.Region == silent.Region && ep.Worker == silent.Worker {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(rest, func(a, b catalog.Endpoint) int { return beside(a) - beside(b) })
}

// choose returns the machines of an app in the order in which to try them: its pool, by the rule that
// every proxy follows, and then the reserves. Machines that somebody published by hand lie elsewhere
// and are not asked.
func (e *Edge) choose(app string) []catalog.Endpoint {
	view, known := e.cfg.Catalog.Lookup(app)
	if !known {
		e.cfg.Catalog.Watch(app) // the next request finds it
	}
	targets := endpoint.Select(view.Candidates, endpoint.Named(httpPort, endpoint.HTTP), "")
	e.mu.Lock()
	endpoint.Shuffle(targets, e.rnd.Float64)
	e.mu.Unlock()
	pool := catalog.View{Candidates: view.Candidates}
	for _, t := range targets {
		pool.Endpoints = append(pool.Endpoints, *t.Endpoint)
	}
	return simulated(append(pool.Endpoints, reserves(pool, e.cfg.Region)...))
}

// reserves returns the working machines of other regions that are not in the pool of a proxy with a
// home. A simulated machine stops without draining, so the last one at home refuses requests until
// the catalog hears of that.
func reserves(view catalog.View, home fleet.Region) (out []catalog.Endpoint) {
	if home == "" {
		return nil
	}
	pooled := map[string]bool{string(home): true}
	for _, ep := range view.Endpoints {
		pooled[ep.Region] = true
	}
	for _, ep := range view.Candidates {
		if !pooled[ep.Region] && !ep.Failing {
			out = append(out, ep)
		}
	}
	return out
}

func simulated(all []catalog.Endpoint) (out []catalog.Endpoint) {
	for _, ep := range all {
		if _, ok := target(ep); ok {
			out = append(out, ep)
		}
	}
	return out
}

// target returns where an endpoint answers.
func target(ep catalog.Endpoint) (netip.AddrPort, bool) {
	if len(ep.Addresses) == 0 {
		return netip.AddrPort{}, false
	}
	addr, err := netip.ParseAddr(ep.Addresses[0])
	if err != nil || !fakeworker.Net.Contains(addr) {
		return netip.AddrPort{}, false
	}
	for _, s := range ep.Services {
		if s.Name == httpPort && s.Port > 0 && s.Port <= 65535 {
			return netip.AddrPortFrom(addr, uint16(s.Port)), true
		}
	}
	return netip.AddrPort{}, false
}

// try asks one machine.
func (e *Edge) try(req *http.Request, ep catalog.Endpoint) (*http.Response, error) {
	addr, _ := target(ep)
	out := req.Clone(req.Context())
	out.URL.Scheme, out.URL.Host = "http", addr.String()
	out.Header.Set(judge.AppHeader, ep.App)
	chosen := time.Now()
	resp, err := e.transport.RoundTrip(out)
	if err != nil {
		return nil, fmt.Errorf("machine %s: %w", name(ep), err)
	}
	if err := e.judge(ep, resp, chosen); err != nil {
		resp.Body.Close()
		return nil, err
	}
	return resp, nil
}

func name(ep catalog.Endpoint) string { return ep.Region + "/" + ep.Worker + "/" + ep.Machine }

// judge compares an answer with the request. Edge and hosts share a clock: they run on one
// machine.
func (e *Edge) judge(ep catalog.Endpoint, resp *http.Response, chosen time.Time) error {
	got := resp.Header.Get(judge.MachineHeader)
	switch {
	case got != name(ep):
		err := fmt.Errorf("wrong machine: the edge in %s sent a request to %s of app %s, but %q answered with status %d",
			e.cfg.Region, name(ep), ep.App, got, resp.StatusCode)
		e.cfg.Tally.Add(Counts{WrongMachine: 1}, err.Error(), fleet.Region(ep.Region))
		return err
	case resp.StatusCode == judge.StatusStopped:
		return e.stopped(ep, resp, chosen)
	}
	return nil
}

// errStopped marks the refusal of a host.
var errStopped = errors.New("stopped machine")

func (e *Edge) stopped(ep catalog.Endpoint, resp *http.Response, chosen time.Time) error {
	told := resp.Header.Get(fakeworker.StoppedHeader)
	if told == "" {
		return fmt.Errorf("%w: %s of app %s, whose stop has not reached its node yet", errStopped, name(ep), ep.App)
	}
	nanos, err := strconv.ParseInt(told, 10, 64)
	if err != nil {
		return fmt.Errorf("%w: %s since %q: %w", errStopped, name(ep), told, err)
	}
	since := time.Unix(0, nanos)
	ago := chosen.Sub(since) - e.cfg.Pulse.Lost(since, chosen)
	err = fmt.Errorf("%w: the edge in %s chose %s of app %s, %v after its node recorded the stop (not counting stalls of this host)", errStopped, e.cfg.Region, name(ep), ep.App, ago.Round(time.Millisecond))
	if ago > forgiven {
		e.cfg.Tally.Add(Counts{StoppedMachine: 1}, err.Error(), fleet.Region(ep.Region))
	}
	return err
}
