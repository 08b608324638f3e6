//go:build idle

package hosts

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/hosttest"
	"github.com/firebreak-dev/firebreak/internal/lab/judge"
)

var (
	weekSeed   = flag.Uint64("seed", 1, "seed of the bad week's plan")
	weekLength = flag.Duration("for", 0, "length of the bad week; 0 plays each incident once, without pauses")
)

// To replay some rounds of a plan, add their numbers to the test's name: -run 'BadWeek/0[34]'.
func TestABadWeekReachesNoWrongAppAndSparesOtherRegions(t *testing.T) {
	plan := newPlan(*weekSeed, *weekLength)
	t.Logf("make test-week SEED=%d FOR=%v", *weekSeed, *weekLength)
	for i, r := range plan {
		t.Logf("round %02d: %v", i+1, r)
	}
	k := newWeek(t)
	stop := judge.Start(k.record, k.traffic...)
	defer stop()
	begun := time.Now()
	for i, r := range plan {
		next := begun.Add(*weekLength / time.Duration(len(plan)) * time.Duration(i+1))
		serves := true
		t.Run(fmt.Sprintf("%02d", i+1), func(t *testing.T) { serves = k.play(t, r, next) })
		if !serves {
			t.Error("the week ends early, because some containers get no requests")
			break
		}
	}
	stop()
	t.Logf("in %v: %v", time.Since(begun).Round(time.Second), k.all.Results().Count())
	t.Logf("outside of outages: %v", k.unexcused.Results().Count())
}

func newWeek(t *testing.T) *week {
	w := bootWorld(t, weekRegions...)
	w.public = true
	w.second = hosttest.New(t, "global-2")
	w.boot(w.second)
	w.install(w.hosts()...)
	w.setUp()
	k := &week{world: w, outages: newOutages()}
	for i, kind := range []string{"caddy", "haproxy", "nginx"} {
		r := w.regions[i]
		run(t, r.edge, "rm /etc/nginx/sites-enabled/default; systemctl restart nginx; systemctl enable --now "+kind)
		w.paste(r.edge, "firebreak join --acme off --proxy "+kind)
		for _, h := range r.workers {
			w.composeUp(h, v1)
			w.dockerRunForGood(h, localApp(r.name))
		}
		foreign := localApp(weekRegions[(i+1)%len(weekRegions)])
		for name, address := range map[string]string{"example": r.proxy(), kind: r.edge.IP + ":80"} {
			for _, app := range append([]fleet.App{foreign}, shopApps...) {
				k.traffic = append(k.traffic, judge.Route{
					Proxy: r.edge.Name + "/" + name, Region: r.name, App: app, Send: judge.HTTP(address, judge.Mixed...), Every: weekRequestEvery,
				})
			}
		}
	}
	k.awaitServing(t)
	k.awaitWhole(t)
	return k
}

// record judges a request as soon as it has ended.
func (k *week) record(r judge.Result) {
	k.all.Record(r)
	excused := k.outages.excuse(r)
	if !excused {
		k.unexcused.Record(r)
	}
	if err := verdict(r, excused); err != nil && k.bad.Add(1) <= printedPerRound {
		k.t.Errorf("BAD REQUEST, after %v: %v", r.Took.Round(time.Millisecond), err)
	}
}
