package catalog

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

const (
	firstAnswerTimeout = 5 * time.Second  // how long a request waits until all regions have answered for its app
	connectTime        = time.Second      // for connecting to one machine
	retryTime          = 10 * time.Second // then no further machine is tried
	avoidFor           = 5 * time.Second  // a machine that could not be reached is tried last for this time
	maxAvoided         = 10_000           // addresses that are remembered for that
	maxIdle            = 256              // idle connections that are kept
	idleTime           = 30 * time.Second
)

// ErrNoMachine means that the app has no machine anywhere. Answer with status 404.
var ErrNoMachine = errors.New("no machine runs this app")

// ErrUnavailable means that no machine of the app can take the request now, or that none is
// known yet. Answer with status 503.
var ErrUnavailable = errors.New("no machine of this app can take the request now")

// Transport is an http.RoundTripper that sends a request to a machine of its app. Equally
// good machines share the load. If a machine refuses the connection or cannot be reached,
// the next one is tried.
//
// A request that may have reached a machine is sent to another one only if it has no
// effect: a GET, HEAD, OPTIONS or TRACE request without a body.
//
// Fields must not be changed after the first request. Otherwise a Transport is safe for
// concurrent use.
type Transport struct {
	App     func(*http.Request) string // returns the app of a request; the default is the first label of the host, such as web of web.example.com
	Service string                     // name of the machines' port; the default is "http"
	Base    http.RoundTripper          // sends requests to machines; the default gives up connecting after a second

	catalog *Client

	mu      sync.Mutex
	avoided map[netip.AddrPort]time.Time // when an address could not be reached
}

// Transport returns a Transport for the watched apps.
func (c *Client) Transport() *Transport {
	return &Transport{
		App: appOf, Service: "http", catalog: c, avoided: map[netip.AddrPort]time.Time{},
		Base: &http.Transport{
			DialContext:  (&net.Dialer{Timeout: connectTime}).DialContext,
			MaxIdleConns: maxIdle, MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: idleTime,
		},
	}
}

func appOf(req *http.Request) string {
	host := req.Host
	if host == "" {
		host = req.URL.Host
	}
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	app, _, _ := strings.Cut(host, ".")
	return app
}

// Refuse answers a request for which Transport returned an error. Use it as the
// ErrorHandler of an httputil.ReverseProxy. The status is 404 if the app has no machine,
// 503 if none can take the request now, and 502 otherwise. The client does not see the
// addresses in err.
func Refuse(w http.ResponseWriter, _ *http.Request, err error) {
	switch {
	case errors.Is(err, ErrNoMachine):
		http.Error(w, ErrNoMachine.Error(), http.StatusNotFound)
	case errors.Is(err, ErrUnavailable):
		w.Header().Set("Retry-After", "1")
		http.Error(w, ErrUnavailable.Error(), http.StatusServiceUnavailable)
	default:
		http.Error(w, "the machine did not answer", http.StatusBadGateway)
	}
}

// RoundTrip sends a request to a machine. If no machine received the request, the error
// wraps ErrNoMachine or ErrUnavailable.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	body := newSharedBody(req.Body)
	defer body.release()
	app := t.App(req)
	machines, err := t.machines(req.Context(), app)
	if err != nil {
		return nil, fmt.Errorf("app %q: %w", app, err)
	}
	begun := time.Now()
	for i, m := range machines {
		resp, arrived, tryErr := t.try(req, body, m)
		if tryErr == nil {
			return resp, nil
		}
		err = fmt.Errorf("machine %s/%s/%s: %w", m.Region, m.Worker, m.Machine, tryErr)
		if req.Context().Err() != nil || arrived && !repeatable(req) {
			return nil, fmt.Errorf("app %q: %w", app, err)
		}
		t.avoid(m)
		if !errors.Is(tryErr, syscall.ECONNREFUSED) { // its host may be down, or its region unreachable
			slices.SortStableFunc(machines[i+1:], func(a, b endpoint.Target) int { return proximity(a, m) - proximity(b, m) })
		}
		if time.Since(begun) > retryTime {
			break
		}
	}
	return nil, fmt.Errorf("app %q: %w: %w", app, ErrUnavailable, err)
}

// repeatable reports whether a request may be sent again after it may have reached a
// machine.
func repeatable(req *http.Request) bool {
	switch req.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return req.Body == nil || req.Body == http.NoBody
	}
	return false
}

// proximity returns how close two machines are: 2 on the same worker, 1 in the same region, 0
// otherwise.
func proximity(a, b endpoint.Target) int {
	switch {
	case a.Region != b.Region:
		return 0
	case a.Worker != b.Worker:
		return 1
	}
	return 2
}

// machines returns the machines of an app in the order in which to try them. It returns at
// least one, or an error.
func (t *Transport) machines(ctx context.Context, app string) ([]endpoint.Target, error) {
	view, known := t.catalog.Lookup(app)
	if !view.Whole && t.catalog.watches(app) {
		ctx, cancel := context.WithTimeout(ctx, firstAnswerTimeout)
		view, _ = t.catalog.Get(ctx, app) // if it times out, use what is known
		cancel()
		_, known = t.catalog.Lookup(app)
	}
	out := endpoint.Select(view.Candidates, endpoint.Named(t.Service, endpoint.HTTP))
	switch {
	case len(out) > 0:
		t.order(out)
		return out, nil
	case !known && !t.catalog.watches(app):
		return nil, fmt.Errorf("%w: the app is not watched", ErrUnavailable)
	case !known:
		return nil, fmt.Errorf("%w: nothing was heard of the app yet: %v", ErrUnavailable, t.catalog.Err())
	case len(view.Endpoints) > 0:
		return nil, fmt.Errorf("%w: none has an address and a port %q", ErrUnavailable, t.Service)
	case view.Idle > 0:
		return nil, fmt.Errorf("%w: all %d start, stop or lack an address", ErrUnavailable, view.Idle)
	case !view.Complete:
		return nil, fmt.Errorf("%w: none is known, and a region is silent that may have one", ErrUnavailable)
	}
	return nil, ErrNoMachine
}

// order shuffles equally good machines, and puts those that could not be reached recently
// last.
func (t *Transport) order(list []endpoint.Target) {
	endpoint.Shuffle(list, t.catalog.cfg.Locality, rand.Shuffle)
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.avoided) == 0 {
		return
	}
	now := time.Now()
	last := func(e endpoint.Target) int {
		if at, ok := t.avoided[e.Addr]; ok && now.Sub(at) < avoidFor {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b endpoint.Target) int { return last(a) - last(b) })
}

func (t *Transport) avoid(m endpoint.Target) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if len(t.avoided) >= maxAvoided {
		clear(t.avoided)
	}
	t.avoided[m.Addr] = now
}

// try sends a request to one machine, at the first of its addresses that can be reached.
// arrived reports whether the machine may have received part of it.
func (t *Transport) try(req *http.Request, body *sharedBody, m endpoint.Target) (resp *http.Response, arrived bool, err error) {
	for address := range endpoint.Addresses(m.Endpoint) {
		var asked, connected atomic.Bool
		out := req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
			GetConn: func(string) { asked.Store(true) },
			GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
		}))
		to := *req.URL
		to.Scheme, to.Host = "http", netip.AddrPortFrom(address, m.Addr.Port()).String()
		out.URL, out.Body = &to, body.next()
		if out.Host == "" {
			out.Host = req.URL.Host
		}
		resp, err = t.Base.RoundTrip(out)
		arrived = connected.Load() || !asked.Load() // a Base that does not report connections may have sent it
		if err == nil || arrived || req.Context().Err() != nil {
			break
		}
	}
	return resp, arrived, err
}
