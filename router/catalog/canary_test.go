package catalog_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

var batchEnd = routertest.BatchEnd

// canary is a catalog of the app web. The test plays its router and its Config.Alive.
type canary struct {
	*routertest.Stream
	t       *testing.T
	router  *routertest.Router
	catalog *catalog.Client
	stop    func()
	dir     string

	calls    chan chan error // a call of Alive, which returns what the test sends
	running  atomic.Int32
	overlaps atomic.Int32
}

func startCanary(t *testing.T) *canary {
	t.Parallel()
	c := &canary{t: t, router: routertest.StartScripted(t), dir: t.TempDir(), calls: make(chan chan error)}
	c.catalog, c.stop = c.router.Catalog(catalog.Config{Dir: c.dir, Alive: c.alive, AliveWithin: time.Nanosecond})
	c.catalog.Watch("web")
	c.Stream = c.router.Accept()
	c.Send(live, synced(true))
	return c
}

// alive ignores its context, as a proxy does that hangs.
func (c *canary) alive(context.Context) (err error) {
	c.overlaps.Add(c.running.Add(1) - 1)
	defer c.running.Add(-1)
	result := make(chan error)
	select {
	case c.calls <- result:
	case <-c.t.Context().Done():
	}
	select {
	case err = <-result:
	case <-c.t.Context().Done():
	}
	return err
}

// called waits for a call of Alive.
func (c *canary) called() chan<- error { return routertest.Receive(c.t, c.calls) }

// answers checks the next answer.
func (c *canary) answers(batch uint64, failure string) {
	c.t.Helper()
	if got := c.Next(); got.GetAnswer().GetBatch() != batch || got.GetAnswer().GetFailure() != failure {
		c.t.Fatalf("got %v; want the answer to batch %d with failure %q", got, batch, failure)
	}
}

// check ends a batch, lets Alive return err, and checks the answer.
func (c *canary) check(batch uint64, err error, failure string) {
	c.t.Helper()
	c.Send(batchEnd(batch))
	c.called() <- err
	c.answers(batch, failure)
}

// addresses returns those that Lookup shows.
func (c *canary) addresses() string {
	var out []string
	view, _ := c.catalog.Lookup("web")
	for _, e := range view.Endpoints {
		out = append(out, e.Addresses...)
	}
	return strings.Join(out, " ")
}

func (c *canary) shows(addresses string) {
	c.t.Helper()
	routertest.Eventually(c.t, addresses, c.addresses)
}

func (c *canary) saved(address string) bool {
	file, _ := os.ReadFile(filepath.Join(c.dir, catalog.LastGood))
	return strings.Contains(string(file), address)
}

func (c *canary) reconnect() {
	c.Close()
	c.Stream = c.router.Accept()
}

// onTrial returns a version of one machine that no proxy has survived.
func onTrial(address string) *routerv1.WatchResponse {
	m := machine("1")
	m.OnTrial, m.GetMachine().Addresses = true, []string{address}
	return m
}

func TestTheHelloSaysWhetherAndWhenTheCatalogAnswers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cfg     catalog.Config
		answers bool
		ms      uint32
	}{
		{catalog.Config{}, true, 0},
		{catalog.Config{AliveWithin: 5 * time.Second}, true, 5000},
		{catalog.Config{AliveWithin: time.Microsecond}, true, 1}, // zero would mean the default
		{catalog.Config{NoCanary: true}, false, 0},
	} {
		r := routertest.StartScripted(t)
		r.Catalog(c.cfg)
		if hello := r.Accept().Hello; hello.GetAnswers() != c.answers || hello.GetAnswerWithinMs() != c.ms {
			t.Errorf("AliveWithin %v, NoCanary %v: %v", c.cfg.AliveWithin, c.cfg.NoCanary, hello)
		}
	}
}

func TestAliveWithinHasBounds(t *testing.T) {
	for _, within := range []time.Duration{-1, 5*time.Second + 1} {
		_, err := catalog.New(catalog.Config{Routers: []string{nobody(t)}, TLS: newEdge(t).tls(), AliveWithin: within})
		if err == nil || !strings.Contains(err.Error(), "AliveWithin") {
			t.Errorf("%v: %v", within, err)
		}
	}
}

func TestTheAnswerComesOnceLookupShowsTheBatch(t *testing.T) {
	r := routertest.StartScripted(t)
	c := &canary{t: t}
	c.catalog, _ = r.Catalog(catalog.Config{}) // without Alive
	c.catalog.Watch("web")
	c.Stream = r.Accept()
	for batch := uint64(1); batch < 200; batch++ {
		address := fmt.Sprint("10.0.1.", batch)
		c.Send(onTrial(address), batchEnd(batch))
		if c.answers(batch, ""); c.addresses() != address {
			t.Fatalf("after the answer to batch %d, Lookup shows %s", batch, c.addresses())
		}
	}
}

// The catalog's AliveWithin is 1 ns, so the answer is late.
func TestAliveSeesTheBatchAndALateReturnIsAnswered(t *testing.T) {
	c := startCanary(t)
	c.Send(onTrial("10.0.0.1"), batchEnd(7))
	result := c.called()
	if got := c.addresses(); got != "10.0.0.1" {
		t.Errorf("Alive sees %q", got)
	}
	c.Send(onTrial("10.0.0.2"))
	c.shows("10.0.0.2") // changes go on meanwhile
	result <- nil
	c.answers(7, "")
}

func TestAFailureIsToldAsShortValidText(t *testing.T) {
	c := startCanary(t)
	c.check(1, errors.New("no route"), "no route")
	c.check(2, errors.New(""), "no reason given") // an empty text would mean success
	c.check(3, errors.New("a"+strings.Repeat("ü", 200)), "a"+strings.Repeat("ü", 127)+"?")
	c.check(4, nil, "")
}

func TestAliveThatHangsIsNotCalledAgainEvenForAnotherStream(t *testing.T) {
	c := startCanary(t)
	c.Send(batchEnd(1))
	hangs := c.called()
	c.reconnect()
	for i := range 10 { // time for a second call
		address := fmt.Sprint("10.0.1.", i)
		c.Send(batchEnd(2), onTrial(address))
		c.shows(address)
	}
	hangs <- errors.New("of the old stream")
	c.called() <- nil
	if c.answers(2, ""); c.overlaps.Load() != 0 {
		t.Error("calls of Alive overlapped")
	}
}

func TestTheFileAtTheExitHasOnlyChangesThatPassed(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		then  func(*canary)
		saved bool
	}{
		"no batch end": {func(*canary) {}, false},
		"Alive hangs":  {func(c *canary) { c.Send(batchEnd(1)); c.called() }, false},
		"Alive fails":  {func(c *canary) { c.check(1, errors.New("no"), "no") }, false},
		"a new stream": {func(c *canary) { c.reconnect(); c.Send(machine("2")); c.shows("10.0.0.1 10.0.0.2") }, false},
		"Alive passes": {func(c *canary) { c.check(1, nil, "") }, true},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCanary(t)
			c.Send(onTrial("10.0.0.1"))
			c.shows("10.0.0.1")
			tc.then(c)
			if c.stop(); c.saved("10.0.0.1") != tc.saved {
				t.Errorf("saved: %v", !tc.saved)
			}
		})
	}
}

func TestTheFileIsWrittenAlthoughAChangeIsAlwaysOnTrial(t *testing.T) {
	const passes, unchecked = "10.0.0.1", "10.0.0.66"
	c := startCanary(t)
	var batch uint64
	routertest.Eventually(t, true, func() bool {
		batch++
		c.Send(onTrial(passes), batchEnd(batch))
		result := c.called()
		c.Send(onTrial(unchecked))
		c.shows(unchecked)
		result <- nil
		c.answers(batch, "")
		return c.saved("web")
	})
	if !c.saved(passes) || c.saved(unchecked) {
		t.Error("the file has a change that has not passed")
	}
}

func TestAProxyThatAlwaysFailsStillSavesWhatOthersSurvived(t *testing.T) {
	c := startCanary(t)
	c.Send(onTrial("10.0.0.66"))
	c.check(1, errors.New("no"), "no")
	c.Send(machine("1")) // the router takes the change back
	c.check(2, errors.New("no"), "no")
	if c.stop(); !c.saved("10.0.0.1") {
		t.Error("no file")
	}
}

func TestAChangeOnTrialIsCheckedAndSavedIfTheNextRouterAsksNothing(t *testing.T) {
	c := startCanary(t)
	c.Send(onTrial("10.0.0.1"))
	c.shows("10.0.0.1")
	c.reconnect()
	c.called() <- errors.New("no")
	result := c.called()
	if c.saved("10.0.0.1") {
		t.Error("saved after a failure")
	}
	result <- nil
	routertest.Eventually(t, true, func() bool { return c.saved("10.0.0.1") })
	c.stop()
	if got := c.Next(); got != nil {
		t.Errorf("the router got %v", got)
	}
}

// list returns the messages of a whole list of the app web.
func list(rows ...*routerv1.WatchResponse) []*routerv1.WatchResponse {
	reset := &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Reset_{Reset_: &routerv1.RegionReset{}}}
	end := &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Synced{Synced: &routerv1.RegionSynced{}}}
	return append(append([]*routerv1.WatchResponse{reset, live}, rows...), end, synced(true))
}

func TestAHeldMachineStaysOverAList(t *testing.T) {
	held := func(id string) *routerv1.WatchResponse {
		return &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Held{Held: &routerv1.MachineHeld{Worker: "w1", Id: id}}}
	}
	c := startCanary(t)
	c.Send(list(machine("1"), machine("2"))...)
	c.Send(list(held("1"), held("3"), machine("4"))...)
	c.shows("10.0.0.1 10.0.0.4")
	c.Send(list(machine("4"))...)
	c.shows("10.0.0.4")
}

func TestAnAppWithOnlyHeldMachinesIsNotComplete(t *testing.T) {
	c := startCanary(t)
	status := stands(live.GetStatus().GetCoverage().GetState())
	status.GetStatus().Held = 2
	c.Send(list(status)...)
	c.check(1, nil, "")
	if v, _ := c.catalog.Lookup("web"); !v.Covered || v.Complete || v.Idle != 2 {
		t.Errorf("%+v", v)
	}
	c.Send(live)
	until(t, c.catalog, "complete", func(v catalog.View) bool { return v.Complete && v.Idle == 0 })
}

func TestACheckCountsOnlyIfTheProxyWasThereThroughout(t *testing.T) {
	c := startCanary(t)
	next := func(batch uint64, unchecked bool) {
		t.Helper()
		if got := c.Next().GetAnswer(); got.GetBatch() != batch || got.GetUnchecked() != unchecked {
			t.Fatalf("got %v, want batch %d with unchecked %v", got, batch, unchecked)
		}
	}
	c.Send(batchEnd(1))
	result := c.called()
	c.catalog.SetChecking(false)
	next(0, true)
	c.catalog.SetChecking(true)
	next(0, false)
	result <- nil
	next(1, true)
	next(0, false)
}
