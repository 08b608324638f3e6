package template

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

// homeProxy is a proxy in iad. Its check refuses the app bad.
type homeProxy struct {
	*fixture
	r   *Renderer
	job *job
}

func newHomeProxy(t *testing.T, minInterval time.Duration) *homeProxy {
	f := &fixture{Router: routertest.Start(t), t: t, dir: t.TempDir()}
	f.catalog, _ = f.Catalog(catalog.Config{Home: "iad", AllApps: true})
	f.set("web", healthy("iad", "a", "10.0.0.1"))
	routertest.Located(t, f.catalog, "web")
	r := f.renderer(Config{}, addresses, Spec{
		To: f.path("to"), Check: "! grep bad: {}", Reload: "cp " + f.path("to") + " " + f.path("proxy"), MinInterval: minInterval,
	})
	p := &homeProxy{f, r, r.jobs[0]}
	t.Cleanup(p.job.close)
	routertest.Eventually(t, nil, func() error { return p.update(0) })
	return p
}

// update updates the file in some hour after the start.
func (p *homeProxy) update(hour int64) error {
	now := time.Unix(hour*3600, 0)
	p.job.takeChanges()
	err := errors.Join(p.job.update(p.t.Context(), now)...)
	p.job.targets[0].setErr(err, now)
	p.job.markDone()
	return err
}

func (p *homeProxy) want(hour int64, text string) {
	p.t.Helper()
	err := p.update(hour)
	if got := read(p.path("proxy")); got != text {
		p.t.Errorf("in hour %d the proxy has %q, want %q; error: %v", hour, got, text, err)
	}
}

// approves reports whether the last update lets Alive succeed.
func (p *homeProxy) approves(ctx context.Context) bool {
	return p.r.Alive(scope.UpTo(ctx, uint64(p.job.cursor))) == nil
}

func TestForeignChangesPostponeOnlyEachOther(t *testing.T) {
	var b batch
	for _, c := range []struct {
		add      func(time.Time) time.Duration
		at, wait int64
	}{{b.addForeign, 0, 200}, {b.addForeign, 150, 200}, {b.add, 300, 200}, {b.addForeign, 450, 50}} {
		if got := c.add(time.UnixMilli(c.at)); got.Milliseconds() != c.wait {
			t.Errorf("a change after %d ms waits %v", c.at, got)
		}
	}
}

func TestOnlyMachinesAtHomeMakeAChangeAtHome(t *testing.T) {
	p := newHomeProxy(t, 0)
	p.set("web", healthy("iad", "a", "10.0.0.1"), healthy("ams", "b", "10.1.0.1"))
	p.set("job", healthy("ams", "c", "10.1.0.2"))
	if own, foreign := p.job.takeChanges(); own || !foreign {
		t.Errorf("new machines abroad: own %v, foreign %v", own, foreign)
	}
	p.set("web", healthy("ams", "b", "10.1.0.1"))
	if own, _ := p.job.takeChanges(); !own {
		t.Error("the end of the last machine at home is not a change at home")
	}
}

func TestAForeignReloadDoesNotUseUpTheIntervalAtHome(t *testing.T) {
	p := newHomeProxy(t, 10*time.Hour)
	p.set("job", healthy("ams", "c", "10.1.0.1"))
	p.want(11, "job: 10.1.0.1:80;web: 10.0.0.1:80;")
	p.set("job", healthy("ams", "c", "10.1.0.2"))
	p.want(12, "job: 10.1.0.1:80;web: 10.0.0.1:80;")
	p.set("web", healthy("iad", "a", "10.0.0.2"))
	p.want(13, "job: 10.1.0.2:80;web: 10.0.0.2:80;")
	p.set("web", healthy("iad", "a", "10.0.0.3"))
	p.want(14, "job: 10.1.0.2:80;web: 10.0.0.2:80;")
	p.want(24, "job: 10.1.0.2:80;web: 10.0.0.3:80;")
}

func TestAnAppThatFailsTheCheckStopsNoOtherChange(t *testing.T) {
	for _, region := range []string{"iad", "ams"} {
		p := newHomeProxy(t, 0)
		p.set("bad", healthy(region, "c", "10.1.0.1"))
		p.set("api", healthy("iad", "b", "10.0.0.2"))
		p.want(1, "api: 10.0.0.2:80;web: 10.0.0.1:80;")
		p.set("web")
		p.want(2, "api: 10.0.0.2:80;")
		if !p.approves(t.Context()) || !refuses(p.r, "bad") || refuses(p.r, "api") {
			t.Errorf("%s: the check must pass, and refuse only the bad app", region)
		}
		if err := p.r.Loaded("bad"); err == nil || !strings.Contains(err.Error(), "app bad is left out") || p.r.Loaded("api") != nil {
			t.Errorf("%s: Loaded returns %v for the bad app, and %v for the other", region, err, p.r.Loaded("api"))
		}
		p.set("bad")
		p.want(3, "api: 10.0.0.2:80;")
		if alarms := p.r.Alarms(); len(alarms) > 0 {
			t.Errorf("%s: after its end: %v", region, alarms)
		}
	}
}

func TestAForeignMachineIsBlamedWhenAPoolFirstUsesIt(t *testing.T) {
	p := newHomeProxy(t, 0)
	far := []routertest.Machine{healthy("ams", "b", "10.1.0.1"), healthy("ams", "c", "fd00:bad::1")}
	p.set("web", append(far, healthy("iad", "a", "10.0.0.1"))...)
	p.want(1, "web: 10.0.0.1:80;")
	p.set("web", far...)
	p.want(2, "web: 10.1.0.1:80;")
	if got := fmt.Sprint(p.r.Refused("web"), p.r.Loaded("web")); got != "[{ams web}] <nil>" {
		t.Errorf("a foreign machine must not fail a deploy at home: %s", got)
	}
}

func TestAMachineThatFailsTheCheckIsFoundAfterARestart(t *testing.T) {
	p := newHomeProxy(t, 0)
	p.set("web", healthy("iad", "b", "10.0.0.2"), healthy("iad", "c", "fd00:bad::1"))
	p.r = p.renderer(Config{}, addresses, p.job.files[0])
	p.job = p.r.jobs[0]
	p.want(1, "web: 10.0.0.2:80;")
	if err := p.r.Loaded("web"); err == nil || !strings.Contains(err.Error(), "/c of app web") || fmt.Sprint(p.r.Refused("web")) != "[{iad web}]" {
		t.Errorf("Loaded: %v; refused: %v", err, p.r.Refused("web"))
	}
}
