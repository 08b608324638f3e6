package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

const (
	firstAnswerTimeout = 5 * time.Second  // how long a request waits until all regions have answered for its app
	retryTime          = 10 * time.Second // then no further machine is tried
	maxArrivals        = 2                // how often one request may reach a machine: it may be what crashes them
	avoidFor           = 5 * time.Second  // a machine that could not be reached is tried last for this time
	maxAvoided         = 10_000           // addresses that are remembered for that
)

// ErrNoMachine means that the app has no machine anywhere. Answer with status 404.
var ErrNoMachine = errors.New("no machine runs this app")

// ErrUnavailable means that no machine of the app can take the request now, or that none is
// known yet. Answer with status 503.
var ErrUnavailable = errors.New("no machine of this app can take the request now")

// ErrAsleep is the ErrUnavailable of a request that only a sleeping machine could take. Wake one of
// View.Asleep, and send the request again once the app has an endpoint.
var ErrAsleep = fmt.Errorf("%w: its machines are asleep", ErrUnavailable)

// Transport is an http.RoundTripper that sends a request to a machine of its app. Equally
// good machines share the load by their weights. If a machine refuses the connection or does not
// accept it within a second, the next one is tried. That machine is then tried last for 5 seconds.
// A retry goes only to a machine that the catalog still lists.
//
// The first request for an app waits up to 5 seconds for its machines. Requests for an app without
// machines wait too, once the router has announced one.
//
// A request that may have reached a machine is sent again only if it has no effect: a GET,
// HEAD, OPTIONS or TRACE request without a body. It is sent again once, on a new connection.
// So a request that crashes machines reaches two at most. The first machine is then tried last
// only if the second one answered, and the first connection was a new one.
//
// The default Base ends an answer, an upload or a stream after 15 minutes in which no byte has
// passed. No machine is tried later than 10 seconds after the first, so such a request is not repeated.
// To wait longer or shorter for an answer, set ResponseHeaderTimeout of Base.
//
// On Linux, a host must acknowledge some of a request within 4 seconds if the connection comes from the
// pool. Otherwise the connection is closed, with all its HTTP/2 streams. A busy machine passes that check.
//
// A request for an https URL is sent with TLS, to the service https if the machine has one
// and Service is the default. The certificate must be valid for the request's host. To trust
// your own CAs, set TLSClientConfig of Base, which is an *http.Transport by default. If a
// machine does not finish the handshake within 9 seconds, the next one is tried.
//
// It passes each try to Client.Count, when the try fails or the head of its answer arrives. It leaves out a
// try that is repeated because its pooled connection was closed, and a request whose context had ended before.
//
// Fields must not be changed after the first request. Otherwise a Transport is safe for
// concurrent use.
type Transport struct {
	App     func(*http.Request) string // returns the app of a request; the default is the first label of the host in lower case, such as web of Web.example.com
	Service string                     // name of the machines' port; the default is "http", which includes a port without a name

	// Tag returns the tag that the machines for a request must have, in any letter case. If it is nil
	// or returns "", all machines count.
	Tag func(*http.Request) string

	// Base sends requests to machines. The default is an *http.Transport that gives up
	// connecting after a second. A Base of your own has only its own time limits. If it has
	// another type, it must set the TLS server name itself, and should repeat no request.
	Base http.RoundTripper

	catalog  *Client
	byRoute  bool // see RouteTransport
	variants variants

	mu         sync.Mutex
	avoided    map[netip.AddrPort]time.Time // when a port could not be reached; port 0 stands for a silent host
	avoidUntil time.Time                    // when the newest entry of avoided expires
}

// Transport returns a Transport for the watched apps.
func (c *Client) Transport() *Transport {
	c.Count("", netip.AddrPort{}, 0, 0) // the proxy counts, even before its first request
	return &Transport{App: appOf, Service: "http", Base: newBase(), catalog: c, avoided: map[netip.AddrPort]time.Time{}}
}

func appOf(req *http.Request) string {
	app, _, _ := strings.Cut(hostOf(req), ".")
	return app
}

// hostOf returns the host of a request in lower case, without a port or a dot at its end.
func hostOf(req *http.Request) string {
	host := url.URL{Host: cmp.Or(req.Host, req.URL.Host)}
	return strings.ToLower(strings.TrimSuffix(host.Hostname(), "."))
}

// Refuse answers a request for which Transport returned an error. Use it as the
// ErrorHandler of an httputil.ReverseProxy. The status is 404 for ErrNoRoute and ErrNoMachine,
// 503 if no machine can take the request now, and 502 otherwise. The client does not see the
// addresses in err.
func Refuse(w http.ResponseWriter, _ *http.Request, err error) {
	switch {
	case errors.Is(err, ErrNoRoute):
		http.Error(w, ErrNoRoute.Error(), http.StatusNotFound)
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
// wraps ErrNoRoute, ErrNoMachine or ErrUnavailable.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	body := newSharedBody(req.Body)
	defer body.release()
	if t.byRoute {
		return t.sendByRoute(req, body)
	}
	return t.sendTo(t.App(req), t.selector(req), req, body)
}

// sendTo sends a request to one machine of a service after the other, until one answers.
func (t *Transport) sendTo(app string, service endpoint.Selector, req *http.Request, body *sharedBody) (*http.Response, error) {
	if t.Tag != nil {
		service.Tag = t.Tag(req)
	}
	count := t.counterOf(app, req)
	changed := t.catalog.Changed()
	first, drawn := t.drawFirst(app, service)
	machines := []endpoint.Target{first}
	var err error
	if !drawn {
		if machines, err = t.machines(req.Context(), app, service); err != nil {
			count.noMachine(err)
			return nil, fmt.Errorf("app %q: %w", app, err)
		}
	}
	begun, arrivals := time.Now(), 0
	var unanswered netip.AddrPort // where the request got no answer on a new connection
	failed := map[netip.AddrPort]bool{}
	for len(machines) > 0 && time.Since(begun) <= retryTime {
		m := machines[0]
		machines = machines[1:]
		a := t.try(req, body, m, arrivals > 0)
		if a.err == nil {
			count.try(m.Addr, a.resp.StatusCode >= http.StatusInternalServerError)
			if unanswered.IsValid() && unanswered != m.Addr { // the fault was that machine's, not the request's
				t.avoid(unanswered, false)
			}
			return a.resp, nil
		}
		err = fmt.Errorf("machine %s/%s/%s: %w", m.Region, m.Worker, m.Machine, a.err)
		if a.arrived {
			arrivals++
			if !a.reused { // a healthy machine closes idle connections too
				unanswered = m.Addr
			}
		}
		mayArriveAgain := repeatable(req) && arrivals < maxArrivals
		final := req.Context().Err() != nil || a.arrived && !mayArriveAgain
		if final || !a.wasStale() || time.Since(begun) > retryTime {
			count.try(m.Addr, true)
		}
		if final {
			return nil, fmt.Errorf("app %q: %w", app, err)
		}
		if drawn { // only a retry needs the other machines
			drawn = false
			machines = t.relist(app, service, nil, map[netip.AddrPort]bool{m.Addr: true})
		}
		if !errors.Is(a.err, syscall.ECONNREFUSED) { // its host may be down, or its region unreachable
			sortByClass(machines, func(other *endpoint.Target) uint8 { return proximity(other, &m) })
		}
		if a.reused { // perhaps only the old connection was broken
			machines = append(machines, m)
		}
		failed[m.Addr] = !a.reused
		select {
		case <-changed:
			changed = t.catalog.Changed()
			machines = t.relist(app, service, machines, failed)
		default:
		}
	}
	if arrivals > 0 {
		return nil, fmt.Errorf("app %q: %w", app, err)
	}
	return nil, fmt.Errorf("app %q: %w: %w", app, ErrUnavailable, err)
}

var https = endpoint.Selector{Names: []string{"https", "http", ""}}

// selector returns the service to which a request goes.
func (t *Transport) selector(req *http.Request) endpoint.Selector {
	if req.URL.Scheme == "https" && cmp.Or(t.Service, "http") == "http" {
		return https
	}
	return endpoint.Named(t.Service, endpoint.HTTP)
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

// proximity returns how close two machines are: 3 at the same address, 2 on the same worker, 1
// in the same region, 0 otherwise.
func proximity(a, b *endpoint.Target) uint8 {
	switch {
	case a.Addr.Addr() == b.Addr.Addr():
		return 3
	case a.Region != b.Region:
		return 0
	case a.Worker != b.Worker:
		return 1
	}
	return 2
}

// machines returns the machines of an app in the order in which to try them. It returns at
// least one, or an error.
func (t *Transport) machines(ctx context.Context, app string, service endpoint.Selector) ([]endpoint.Target, error) {
	view, known := t.catalog.Lookup(app)
	if (!view.Whole || view.Coming) && t.catalog.watches(app) {
		ctx, cancel := context.WithTimeout(ctx, firstAnswerTimeout)
		view, _ = t.catalog.get(ctx, app) // if it times out, use what is known
		cancel()
		_, known = t.catalog.Lookup(app)
	}
	out := endpoint.Select(view.Candidates, service, t.catalog.cfg.Locality)
	switch {
	case len(out) > 0:
		t.order(out)
		return out, nil
	case couldWake(view.Asleep, service):
		return nil, ErrAsleep
	case !known && !t.catalog.watches(app):
		return nil, fmt.Errorf("%w: the app is not watched", ErrUnavailable)
	case !known:
		return nil, fmt.Errorf("%w: no router has sent data about the app yet: %v", ErrUnavailable, t.catalog.Err())
	case len(view.Endpoints) > 0 && service.Tag != "":
		return nil, fmt.Errorf("%w: none has the tag %q and the service %q", ErrUnavailable, service.Tag, service.Names[0])
	case slices.ContainsFunc(view.Candidates, func(e Endpoint) bool { return !endpoint.ServesHost(&e, service.Host) }):
		return nil, fmt.Errorf("%w: no machine of the host %s has started and has the service %q", ErrUnavailable, service.Host, service.Names[0])
	case len(view.Endpoints) > 0:
		return nil, fmt.Errorf("%w: none has an address and the service %q; the machines have the services %q", ErrUnavailable, service.Names[0], endpoint.Services(view.Candidates))
	case len(view.Asleep) > 0:
		return nil, fmt.Errorf("%w: none has started, and no sleeping one has the service, tag or host of the request", ErrUnavailable)
	case view.Idle > 0:
		return nil, fmt.Errorf("%w: all %d machines are starting or stopping, have no address, or have weight 0", ErrUnavailable, view.Idle)
	case !view.Complete:
		return nil, fmt.Errorf("%w: none is known, and a region that may have one does not answer", ErrUnavailable)
	case t.byRoute:
		return nil, fmt.Errorf("%w: its last machine has ended", ErrUnavailable)
	}
	return nil, ErrNoMachine
}

// couldWake reports whether one of the sleeping machines has a service.
func couldWake(asleep []Endpoint, service endpoint.Selector) bool {
	for i := range asleep {
		if _, ok := service.OfAsleep(&asleep[i]); ok {
			return true
		}
	}
	return false
}

// relist returns an app's current machines without those that have failed, because another app may have
// the port of one that has ended. The machines of queue keep their order, and new ones follow.
func (t *Transport) relist(app string, service endpoint.Selector, queue []endpoint.Target, failed map[netip.AddrPort]bool) []endpoint.Target {
	view, _ := t.catalog.Lookup(app)
	out := endpoint.Select(view.Candidates, service, t.catalog.cfg.Locality)
	out = slices.DeleteFunc(out, func(m endpoint.Target) bool { return failed[m.Addr] })
	t.order(out)
	if len(queue) == 0 {
		return out
	}
	position := make(map[netip.AddrPort]int, len(queue))
	for i, m := range queue {
		position[m.Addr] = i - len(queue) // before the zero of a new machine
	}
	slices.SortStableFunc(out, func(a, b endpoint.Target) int { return position[a.Addr] - position[b.Addr] })
	return out
}
