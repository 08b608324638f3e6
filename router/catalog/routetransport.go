package catalog

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// ErrNoRoute means that no route includes a request's URL. Answer with status 404.
var ErrNoRoute = errors.New("no route matches this URL")

// RouteTransport returns a Transport that serves only routes. It needs Config.Routes, and ignores the
// fields App and Service. A route without machines gives ErrUnavailable.
//
// It speaks the protocol of the route's machines, whatever the scheme of the URL. The default Base does
// not verify their certificates.
func (c *Client) RouteTransport() *Transport {
	base := newBase()
	base.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	base.ForceAttemptHTTP2 = true
	t := c.Transport()
	t.Base = base
	t.byRoute = true
	return t
}

func (t *Transport) sendByRoute(req *http.Request, body *sharedBody) (*http.Response, error) {
	r, err := t.catalog.routeOf(req)
	if err != nil {
		return nil, err
	}
	if r.Vacant() {
		t.counterOf(r.App, req).try(netip.AddrPort{}, true)
		return nil, fmt.Errorf("app %q: %w: none has the route %v", r.App, ErrUnavailable, r.Pattern)
	}
	return t.sendTo(r.App, route.SelectorOf(r), req, body)
}

// routeOf returns the route of a request. At a first start it waits for all routes, because a longer
// one may still come.
func (c *Client) routeOf(req *http.Request) (route.Route, error) {
	if !c.cfg.Routes {
		return route.Route{}, fmt.Errorf("%w: the catalog keeps no routes: set Config.Routes", ErrUnavailable)
	}
	list, _ := c.Lookup(AllApps)
	if !list.Whole {
		ctx, cancel := context.WithTimeout(req.Context(), firstAnswerTimeout)
		defer cancel()
		var err error
		if list, err = c.await(ctx, AllApps); err != nil {
			return route.Route{}, fmt.Errorf("%w: the routes are not known yet: %w", ErrUnavailable, err)
		}
	}
	r, found := c.table.routes.Load().Match(hostOf(req), req.URL.EscapedPath())
	switch {
	case found:
		return r, nil
	case !list.WasCovered && !c.Settled():
		return route.Route{}, fmt.Errorf("%w: no known route matches, and a region that may have one has not answered yet", ErrUnavailable)
	}
	return route.Route{}, ErrNoRoute
}
