package xds_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

// withChange returns a client that has got a change, and has not replied.
func withChange(t *testing.T) (*routertest.Router, *fixture, *client) {
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	f := start(t, r, false, "web")
	c := f.connect("envoy")
	c.ask(endpoints, "web")
	c.take(endpoints, "web: 0/iad 10.0.0.1:80")
	move(r, c, "10.0.0.2")
	return r, f, c
}

func move(r *routertest.Router, c *client, address string) {
	r.Set("web", healthy("iad", "a", address))
	r.Sync() // the catalog has installed all of it
	c.expect(endpoints, "web: 0/iad "+address+":80")
}

// alive returns the result of Alive with endless patience.
func (f *fixture) alive() string {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	return fmt.Sprint(f.server.AliveWithin(ctx, time.Hour))
}

// waits reports whether Alive would wait.
func (f *fixture) waits() bool {
	ctx, cancel := context.WithTimeout(f.t.Context(), 20*time.Millisecond)
	defer cancel()
	return errors.Is(f.server.AliveWithin(ctx, time.Hour), context.DeadlineExceeded)
}

func TestAliveWaitsForTheReplyAndFailsWhileAClientRefuses(t *testing.T) {
	r, f, c := withChange(t)
	if !f.waits() {
		t.Error("Alive does not wait for the reply")
	}
	c.refuse(endpoints, "no thanks")
	for range 2 { // the second time after a change that is not for this client
		if got, want := f.alive(), `xDS client "proxy-7" rejects the endpoints of web: no thanks`; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		r.Set("other", healthy("iad", "a", "10.0.1.1"))
		r.Sync()
	}
	move(r, c, "10.0.0.1")
	if c.ask(endpoints, "web"); f.alive() != "<nil>" {
		t.Errorf("without the change: %s", f.alive())
	}
}

func TestASilentClientIsNoFailureAndIsWaitedForOnce(t *testing.T) {
	r, f, c := withChange(t)
	if err := f.server.AliveWithin(t.Context(), time.Millisecond); err != nil || f.alive() != "<nil>" {
		t.Errorf("%v, then %s", err, f.alive())
	}
	c.ask(endpoints, "web")
	if move(r, c, "10.0.0.3"); !f.waits() {
		t.Error("Alive does not wait for a client that has replied again")
	}
}

func TestAClientThatLeavesIsNoFailure(t *testing.T) {
	_, f, c := withChange(t)
	result := make(chan string, 1)
	go func() { result <- f.alive() }()
	f.waits() // time for the other call to begin
	if err := c.stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	if got := <-result; got != "<nil>" {
		t.Error(got)
	}
}

func TestOnlyAClientThatRepliesTestsAnAppAndOnlyOneThatItHas(t *testing.T) {
	r, f, c := withChange(t)
	if err := f.server.AliveWithin(t.Context(), time.Millisecond); err != nil || f.server.Tested("web") {
		t.Errorf("a silent client: error %v, tested %t", err, f.server.Tested("web"))
	}
	r.Set("other", healthy("iad", "a", "10.0.1.1"))
	c.ask(endpoints, "web")
	routertest.Eventually(t, true, func() bool { return f.server.Tested("web") })
	if f.server.Tested("other") {
		t.Error("an app that the client lacks is tested")
	}
	c.ask(endpoints, "other")
	routertest.Eventually(t, true, func() bool { return f.server.Tested("other") && !f.server.Tested("web") })
}
