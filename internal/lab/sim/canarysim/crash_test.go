package canarysim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

const crashCheck = 300 * ms

// changeManyApps begins a history in which the first proxy is about to get 30 apps of region A in one batch.
// It returns their good rows. One more row is bad, if bad is set.
func changeManyApps(t *testing.T, k kind, names string, bad bool) (h *history, good []canary.Row) {
	var apps []string
	for i := range 31 {
		apps = append(apps, fmt.Sprint("app", i))
	}
	h = &history{newWorld(1, 2, 1, apps, ""), t}
	rows := make([]canary.Row, len(apps))
	for i, app := range apps {
		rows[i] = rowOf(0, "w", app, "of-"+app)
		h.write(rows[i], false)
	}
	h.onlyIn = map[fleet.App]fleet.Region{}
	for _, row := range rows {
		h.onlyIn[row.App] = row.Region
	}
	for i, name := range strings.Fields(names) {
		h.add(&proxy{name: name, kind: k, home: homes[name[0]], apps: apps, delay: time.Duration(i+1) * ms, reloadTime: crashCheck, patience: canary.MaxPatience})
	}
	h.after(23 * time.Second)
	h.write(rows[0], false) // the canary is busy with it, so the next rows come in one batch
	for i, row := range rows[1:] {
		isBad := bad && i == 20
		h.write(row, isBad)
		if !isBad {
			good = append(good, row)
		}
	}
	return h, good
}

// whenTrying lets time pass until a proxy has loaded a row, and returns that proxy.
func (h *history) whenTrying(row canary.Row) *proxy {
	for range 1000 {
		for _, p := range h.proxies {
			if p.has[row] == h.newest[row] {
				return p
			}
		}
		h.after(ms)
	}
	h.t.Fatalf("no proxy tries %v", row)
	return nil
}

func (h *history) wantAllEverywhere(rows []canary.Row) {
	h.t.Helper()
	for _, row := range rows {
		h.wantEverywhere(row)
	}
}

// The proxies are at home (a), foreign (b), or have no home (p).
var crashFleets = []string{"a1 a2", "a1 a2 a3", "b1 b2 b3", "p1 p2 p3"}

func TestACanaryThatCrashesByChanceTriesItsAppsTogether(t *testing.T) {
	for _, names := range crashFleets {
		t.Run(names, func(t *testing.T) {
			h, rows := changeManyApps(t, crashes, names, false)
			h.whenTrying(rows[20]).restart(100 * ms)
			h.after(6 * crashCheck).wantAllEverywhere(rows)
			h.wantHolds()
		})
	}
}

func TestABadAppOfABatchCostsTwoProxiesThatReturn(t *testing.T) {
	for _, names := range crashFleets {
		t.Run(names, func(t *testing.T) {
			h, good := changeManyApps(t, crashes, names, true)
			for _, p := range h.proxies {
				p.restarts = 100 * ms
			}
			h.after(time.Minute).wantAllEverywhere(good)
			h.want("holds", len(h.router().holds()), 1)
			h.want("proxies that got the bad row", len(h.router().holds()[0].Proxies), 2)
		})
	}
}
