package catalog_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// wantTotals compares ERRORS/REQUESTS by APP@REGION.
func wantTotals(t *testing.T, c *catalog.Client, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for _, total := range c.Totals() {
		got[total.App+"@"+total.Region] = fmt.Sprintf("%d/%d", total.Errors, total.Requests)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("errors/requests (-want +got):\n%s", diff)
	}
}

func TestATransportCountsEachTry(t *testing.T) {
	type outcome = func(req *http.Request, giveUp func()) (*http.Response, error)
	status := func(code int) outcome {
		return func(*http.Request, func()) (*http.Response, error) {
			return &http.Response{StatusCode: code, Body: http.NoBody}, nil
		}
	}
	refused := func(*http.Request, func()) (*http.Response, error) { return nil, syscall.ECONNREFUSED }
	pooled := func(err error) outcome {
		return func(req *http.Request, giveUp func()) (*http.Response, error) {
			httptrace.ContextClientTrace(req.Context()).GotConn(httptrace.GotConnInfo{Reused: true})
			if err == context.Canceled {
				giveUp()
			}
			return nil, err
		}
	}
	for _, tt := range []struct {
		name, method string
		first        outcome
		want         map[string]string
	}{
		{"499", "GET", status(499), map[string]string{"web@iad": "0/1"}},
		{"500", "GET", status(500), map[string]string{"web@iad": "1/1"}},
		{"refused", "GET", refused, map[string]string{"web@iad": "1/1", "web@ams": "0/1"}},
		{"stale and repeated", "GET", pooled(io.EOF), map[string]string{"web@ams": "0/1"}},
		{"stale and lost", "POST", pooled(io.EOF), map[string]string{"web@iad": "1/1"}},
		{"too slow", "GET", pooled(os.ErrDeadlineExceeded), map[string]string{"web@iad": "1/1", "web@ams": "0/1"}},
		{"host is silent", "GET", pooled(syscall.ETIMEDOUT), map[string]string{"web@iad": "1/1", "web@ams": "0/1"}},
		{"given up", "GET", pooled(context.Canceled), map[string]string{"web@iad": "1/1"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			list := endpoints("10.0.0.1", "10.0.0.2")
			list[1].Region = "ams"
			list[1].Suspect = true // so it is tried second
			c := holding(&core.App{Endpoints: list})
			ctx, giveUp := context.WithCancel(t.Context())
			defer giveUp()
			tr := c.Transport()
			tr.Base = roundTripper(func(req *http.Request) (*http.Response, error) {
				if req.URL.Hostname() == "10.0.0.1" {
					return tt.first(req, giveUp)
				}
				return answers(req)
			})
			_, _ = tr.RoundTrip(request(t, tt.method, "").WithContext(ctx))
			wantTotals(t, c, tt.want)
		})
	}
}

func TestTheCanceledRequestsOfACheckAreNotCounted(t *testing.T) {
	c := holding(&core.App{Endpoints: endpoints("127.0.0.1")})
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Transport().RoundTrip(request(t, "HEAD", "").WithContext(canceled)); err == nil {
		t.Fatal("the request has succeeded")
	}
	wantTotals(t, c, map[string]string{})
}

func TestMakingATransportMarksTheCatalogAsCounting(t *testing.T) {
	c := holding(&core.App{})
	if c.NotCounting() == "" {
		t.Error("it counts without a Transport")
	}
	c.RouteTransport()
	if reason := c.NotCounting(); reason != "" {
		t.Error(reason)
	}
}

func TestARequestWithoutAMachineCountsOnlyForARealApp(t *testing.T) {
	c := catalog.Holding(map[string]*core.App{
		"listed":   {Whole: true, Complete: true},
		"invented": {Whole: true, Complete: true}, // as after Get
		"starting": {Whole: true, Idle: 1},
		"asleep":   {Whole: true, Asleep: endpoints("10.0.0.1")},
	})
	c.Watch("listed")
	for _, app := range []string{"listed", "invented", "starting", "asleep", "unknown"} {
		if _, err := fetch(t, c.Transport(), "http://"+app); err == nil {
			t.Fatalf("%s has answered", app)
		}
	}
	wantTotals(t, c, map[string]string{"listed@": "1/1", "starting@": "1/1"})
}

func TestAVacantRouteCountsWhileItsAppHasMachines(t *testing.T) {
	r := routertest.Start(t)
	r.Set("old", speaker(t, "http", "shop.x"))
	c, _ := r.Catalog(catalog.Config{Routes: true})
	vacant := func() string {
		route, found := c.Routes().Match("shop.x", "/")
		return fmt.Sprint(found, route.Vacant)
	}
	routertest.Eventually(t, "true false", vacant)
	r.Set("old", speaker(t, "http", "other.x")) // a release that has lost the route
	routertest.Eventually(t, "true true", vacant)
	byRoute(c, "http://shop.x/")
	byRoute(c, "http://invented.x/")
	wantTotals(t, c, map[string]string{"old@": "1/1"})
}
