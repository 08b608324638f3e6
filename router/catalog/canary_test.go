package catalog_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// bad is the id of the machine that hurts a canary.
const bad = "66"

// canary is a catalog of the app web with the home iad. The test plays its router.
type canary struct {
	*routertest.Stream
	t       *testing.T
	router  *routertest.Router
	catalog *catalog.Client
	stop    func()
	checks  atomic.Int32 // that have had web on trial
}

// startCanary starts a canary whose check calls hurt while Lookup shows the bad machine.
func startCanary(t *testing.T, cfg catalog.Config, hurt func() error) *canary {
	c := &canary{t: t, router: routertest.StartScripted(t)}
	cfg.Home = "iad"
	cfg.Routers = []string{c.router.Addr}
	cfg.TLS = c.router.Client.Client(identity.HasRole("test", identity.Router))
	count := checksOf("web", &c.checks)
	cfg.Alive = func(ctx context.Context) error {
		if len(catalog.AppsOnTrial(ctx)) > 0 && strings.Contains(c.machines(), bad) {
			return hurt()
		}
		return count(ctx)
	}
	var err error
	c.catalog, err = catalog.New(cfg)
	must(t, err)
	c.catalog.Watch("web")
	c.stop = routertest.Run(t, c.catalog.Run)
	c.Stream = c.router.Accept()
	return c
}

func harmless() error { return nil }

func passes(context.Context) error { return nil }

// machines returns the ids that Lookup shows, sorted.
func (c *canary) machines() string {
	var ids []string
	view, _ := c.catalog.Lookup("web")
	for _, e := range view.Endpoints {
		ids = append(ids, e.Machine)
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

func (c *canary) shows(ids string) {
	c.t.Helper()
	routertest.Eventually(c.t, ids, c.machines)
}

// answer waits for the next answer to a question.
func (c *canary) answer() *routerv1.TrialAnswer {
	c.t.Helper()
	return c.next(func(req *routerv1.WatchRequest) bool { return req.GetTrialAnswer() != nil }).GetTrialAnswer()
}

// state waits for a state of the check for which is returns true.
func (c *canary) state(is func(*routerv1.CheckState) bool) *routerv1.CheckState {
	c.t.Helper()
	return c.next(func(req *routerv1.WatchRequest) bool { return req.GetCheck() != nil && is(req.GetCheck()) }).GetCheck()
}

func (c *canary) next(is func(*routerv1.WatchRequest) bool) *routerv1.WatchRequest {
	c.t.Helper()
	for {
		req := c.Next()
		if req == nil {
			c.t.Fatal("the stream has ended")
		}
		if is(req) {
			return req
		}
	}
}

func question(app, id string) *routerv1.WatchResponse {
	return routertest.Trial(app, "iad", machine(id).GetMachine())
}

// survives asks about a machine of web, and checks the answer.
func (c *canary) survives(id string) {
	c.t.Helper()
	c.Send(question("web", id))
	if got := c.answer(); len(got.GetSurvived()) != 1 || got.GetSurvived()[0].GetId() != id {
		c.t.Fatalf("the answer about machine %s is %v", id, got)
	}
}

// poison lets the canary survive the machine 1, and then sends the bad one.
func (c *canary) poison() {
	c.t.Helper()
	c.Send(list(machine("1"))...)
	c.survives("1")
	c.Send(machine(bad))
}

func withholds(s *routerv1.CheckState) bool { return len(s.GetWithheld()) > 0 }

// crash returns a copy of dir as a crash of the process would leave it now.
func crash(t *testing.T, dir string) string {
	left := t.TempDir()
	journal, err := os.ReadFile(dir + "/catalog.trials")
	if err = errors.Join(err, os.WriteFile(left+"/catalog.trials", journal, 0o600)); err != nil {
		t.Error(err)
	}
	return left
}

func TestTheHelloSaysWhetherTheCatalogChecks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cfg    catalog.Config
		checks bool
		ms     int64
	}{
		{catalog.Config{}, false, 250},
		{catalog.Config{Alive: passes, AliveWithin: 5 * time.Second}, true, 5000},
		{catalog.Config{Alive: passes, NoCanary: true}, false, 0},
	} {
		r := routertest.StartScripted(t)
		r.Catalog(c.cfg)
		if state := r.Accept().Hello.GetCheck(); state.GetChecks() != c.checks || state.GetWithinMs() != c.ms {
			t.Errorf("AliveWithin %v, NoCanary %v: %v", c.cfg.AliveWithin, c.cfg.NoCanary, state)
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

func TestARowHasSurvivedAfterTwoChecksASecondApart(t *testing.T) {
	t.Parallel()
	c := startCanary(t, catalog.Config{}, harmless)
	begun := time.Now()
	c.Send(list(machine("1"))...)
	c.survives("1")
	if n, took := c.checks.Load(), time.Since(begun); n != 2 || took < time.Second {
		t.Errorf("%d checks in %v", n, took)
	}
}

func TestAFailureIsToldAsShortValidText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"no route":                     "no route",
		"":                             "no reason given", // an empty text would mean success
		"a" + strings.Repeat("ü", 200): "a" + strings.Repeat("ü", 127) + "?",
	} {
		r := routertest.Start(t)
		r.Catalog(catalog.Config{Alive: func(context.Context) error { return errors.New(text) }})
		routertest.Eventually(t, want, func() string { return r.State().GetFailure() })
	}
}

func TestARowThatFailsTheCheckIsWithheldUntilItPasses(t *testing.T) {
	t.Parallel()
	var cured atomic.Bool
	c := startCanary(t, catalog.Config{}, func() error {
		if cured.Load() {
			return nil
		}
		return errors.New("no")
	})
	c.poison()
	c.state(withholds)
	c.shows("1")
	cured.Store(true)
	c.survives(bad)
	c.shows("1 " + bad)
}

func TestARowThatHasKilledTwiceWaitsForARelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for range 2 {
		running := dir
		left := make(chan string, 2) // one for each check
		c := startCanary(t, catalog.Config{Dir: running}, func() error {
			left <- crash(t, running)
			return nil
		})
		c.poison()
		dir = routertest.Receive(t, left) // in the second run, the catalog has tried the row again by itself
		c.stop()
	}
	c := startCanary(t, catalog.Config{Dir: dir}, harmless)
	c.Send(list(machine("1"), machine(bad), machine("2"))...)
	c.survives("2")
	if got := c.machines(); got != "1 2" {
		t.Errorf("it shows %s", got)
	}
	c.Send(&routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Release{Release: &routerv1.Release{Worker: "w1", Id: bad}}})
	c.survives(bad)
	c.shows("1 2 " + bad)
}

func TestAnOrderlyStopInATrialWithholdsNothing(t *testing.T) {
	t.Parallel()
	cfg := catalog.Config{Dir: t.TempDir(), AliveWithin: 5 * time.Second}
	c := startCanary(t, cfg, harmless)
	c.Send(list(machine("1"))...)
	c.shows("1")
	c.stop()
	if got := startCanary(t, cfg, harmless).machines(); got != "1" {
		t.Errorf("it starts with %q", got)
	}
}

func TestAHangWithholdsTheRowAndCallsTheHandler(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	hung := make(chan struct{})
	returns := make(chan struct{})
	c := startCanary(t, catalog.Config{OnHang: func() { close(hung) }}, func() error {
		calls.Add(1)
		<-returns
		return nil
	})
	c.poison()
	c.state((*routerv1.CheckState).GetLate)
	routertest.Receive(t, hung)
	if got := c.machines(); got != "1" {
		t.Errorf("the handler sees %s", got)
	}
	c.Close()
	c.Stream = c.router.Accept()
	if state := c.Hello.GetCheck(); !state.GetLate() || !withholds(state) {
		t.Errorf("the next stream begins with %v", state)
	}
	before := c.checks.Load()
	c.Send(machine("2"))
	c.shows("1 2")
	if calls.Load() != 1 || c.checks.Load() != before {
		t.Error("calls of Alive have overlapped")
	}
	close(returns)
	c.survives("2")
}

func TestAHangEndsTheProcessWhichStartsWithoutTheRow(t *testing.T) {
	if dir := os.Getenv("TEST_HANG_DIR"); dir != "" {
		hang := func() error {
			<-t.Context().Done()
			return nil
		}
		startCanary(t, catalog.Config{Dir: dir}, hang).poison()
		_ = hang() // until the exit
	}
	t.Parallel()
	dir := t.TempDir()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=2m")
	cmd.Env = append(os.Environ(), "TEST_HANG_DIR="+dir, "TMPDIR="+t.TempDir())
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != watchdog.ExitCode {
		t.Fatalf("%v\n%s", err, out)
	}
	c, err := catalog.New(catalog.Config{Routers: []string{nobody(t)}, TLS: newEdge(t).tls(), Home: "iad", Dir: dir, Alive: passes})
	must(t, err)
	if view, _ := c.Lookup("web"); len(view.Endpoints) != 1 || view.Endpoints[0].Machine != "1" {
		t.Errorf("it starts with %+v", view.Endpoints)
	}
}

func TestRowsWaitForAProxyThatIsNotThere(t *testing.T) {
	t.Parallel()
	c := startCanary(t, catalog.Config{}, harmless)
	c.catalog.SetChecking(false)
	c.state(func(s *routerv1.CheckState) bool { return !s.GetChecks() })
	c.Send(list(machine("1"))...)
	c.shows("1")
	if n := c.checks.Load(); n != 0 {
		t.Errorf("%d checks have had the app on trial", n)
	}
	c.catalog.SetChecking(true)
	c.survives("1")
}

func TestOnlyAProxyWithoutAFixedListLoadsAnAppForATrial(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("api", routertest.Healthy("iad", "1", "10.0.0.1"))
	c, _ := r.Catalog(catalog.Config{Home: "iad", Alive: passes})
	_, err := c.Wait(t.Context(), "web")
	must(t, err)
	answer := r.Try("api", "iad")()
	if _, known := c.Lookup("api"); known || !answer.GetUntested() {
		t.Errorf("with a fixed list, it answers %v; it has the app: %v", answer, known)
	}
	_, err = c.Get(t.Context(), "web")
	must(t, err)
	answer = r.Try("api", "iad")()
	if view, _ := c.Lookup("api"); len(view.Endpoints) != 1 || len(answer.GetSurvived()) != 1 {
		t.Errorf("after Get, it answers %v, and has %+v", answer, view)
	}
}

func TestAnAppThatLeavesTheListInATrialIsUntested(t *testing.T) {
	t.Parallel()
	c := startCanary(t, catalog.Config{}, harmless)
	c.Send(question("web", "2"), machine("1"))
	c.shows("1")
	c.catalog.Unwatch("web")
	if got := c.answer(); !got.GetUntested() {
		t.Errorf("the answer is %v", got)
	}
}

func TestAHeldMachineStaysOverAList(t *testing.T) {
	t.Parallel()
	held := func(id string) *routerv1.WatchResponse {
		row := &routerv1.MachineHeld{Worker: "w1", Id: id, State: machine(id).GetMachine()}
		return &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Held{Held: row}}
	}
	c := startCanary(t, catalog.Config{}, harmless)
	c.Send(list(machine("1"), machine("2"))...)
	c.survives("1") // a proxy keeps only content that it has survived
	c.Send(list(held("1"), held("3"), machine("4"))...)
	c.shows("1 4")
	c.Send(list(machine("4"))...)
	c.shows("4")
}

func TestAnAppWithOnlyHeldMachinesIsNotComplete(t *testing.T) {
	t.Parallel()
	status := stands(live.GetStatus().GetCoverage().GetState())
	status.GetStatus().Held = 2
	e := newEdge(t)
	r := e.router("r1", list(status)...)
	c, _ := start(t, catalog.Config{Routers: []string{r.addr}, TLS: e.tls()})
	if v := until(t, c, "covered", func(v catalog.View) bool { return v.Covered }); v.Complete || v.Idle != 2 {
		t.Errorf("%+v", v)
	}
	r.say(live)
	until(t, c, "complete", func(v catalog.View) bool { return v.Complete && v.Idle == 0 })
}
