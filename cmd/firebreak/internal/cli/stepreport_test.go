//go:build integration

package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/brake"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func regionIsNotListed(s *scene) {
	s.host("w1").start().listed()
	s.shows(alarm.RegionNotListed).run(0, firstGeneration).ends()
}

func reportsAreRefused(s *scene) {
	w := s.host("w1").start().listed()
	s.shows(alarm.ReportsNotListed, "status", "--socket", w.socket).run(0, firstGeneration).ends()
}

func removedRegionRuns(s *scene) {
	s.list()
	s.me.acts(ok, "region", "remove", s.region, "--force")
	s.host("w1").start().listed()
	s.shows(alarm.RemovedRegionRuns).run(1, firstGeneration).ends()
}

// hadApps makes the global node believe that the region has had app-0 and others for long. Then it
// starts the region with the first of these apps.
func (s *scene) hadApps(had, has int) {
	s.list()
	r, end := s.report(s.global, s.region, &clusterpb.Generation{Number: 1, Bits: 7})
	r.apps(had, 1, time.Now().Add(-max(2*brake.MinAge, 20*time.Minute)))
	end()
	w := s.host("w1")
	w.cfg.Globals = nil // it reports nothing before it has its machines
	w.cfg.Gateway = false
	w.start().does("reconcile -f " + s.machines(has, `{"id":"`+s.region+`-#","app":"app-#","state":"started","addresses":["10.0.0.1"]}`))
	w.stop()
	w.cfg.Globals, w.cfg.Gateway = []string{s.global}, true
	w.start()
}

func brakeHoldsWithdrawals(s *scene) {
	s.hadApps(60, 0)
	t := s.shows(alarm.WithdrawalsHeld)
	var regions []struct {
		Region string
		Held   []string
	}
	var held []string
	s.me.sees(func(o outcome) bool {
		_ = json.Unmarshal([]byte(o.out), &regions)
		for _, r := range regions {
			if r.Region == s.region {
				held = r.Held
			}
		}
		return len(held) > 0
	}, "region", "list", "-o", "json")
	ofApp := s.shows(alarm.AppWithdrawalHeld, "explain", held[0])
	t.run(1, "is released")
	ofApp.run(0, "is released").ends()
	t.ends()
}

func regionLosesApps(s *scene) {
	s.hadApps(100, 75)
	s.shows(alarm.AppsLost).run(1, "being drained").ends()
}

func regionGainsApps(s *scene) {
	s.hadApps(5, 205)
	s.shows(alarm.AppsGrew).tryPrints(0, "205")
}

// poison starts three proxies whose check fails on bad machines of the region's app,
// and publishes n bad machines at once. After cure, the checks pass.
func (s *scene) poison(n int) (w *host, cure func()) {
	var cured atomic.Bool
	w = s.one()
	w.does("publish " + s.region + "-good --app " + s.region + " --address 10.0.0.1")
	s.polls([]string{"explain", s.region}, func(o outcome) bool { return strings.Contains(o.out, s.region+"-good") })
	var proxies []*catalog.Client
	for i := range 3 {
		files := s.Files(identity.ID{Fleet: "acme", Role: identity.Client, Name: fmt.Sprint(s.region, "-proxy", i)})
		var c *catalog.Client
		c, err := catalog.New(catalog.Config{
			Routers: []string{s.router}, Cert: files.Cert, Key: files.Key, CA: files.CA, AliveWithin: time.Second,
			Alive: func(context.Context) error {
				if view, _ := c.Lookup(s.region); !cured.Load() && slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return e.Machine != s.region+"-good" }) {
					return errors.New("a bad machine")
				}
				return nil
			},
		})
		if err != nil {
			s.t.Fatal(err)
		}
		c.Watch(s.region)
		s.Go(c.Run)
		proxies = append(proxies, c)
	}
	for _, c := range proxies { // or else the good machine is held together with the bad ones
		eventually(s.t, "a proxy has the good machine", func() bool {
			view, _ := c.Lookup(s.region)
			return len(view.Endpoints) > 0
		})
	}
	ready := regexp.MustCompile(s.region + `-proxy\d +ready`)
	s.polls([]string{"canary", "list"}, func(o outcome) bool { return len(ready.FindAllString(o.out, -1)) == 3 })
	w.does("publish -f " + s.machines(n, `{"id":"`+s.region+`-bad#","app":"`+s.region+`","state":"started","addresses":["10.0.1.#"]}`))
	return w, func() { cured.Store(true) }
}

func heldMachineIsDenied(s *scene) {
	s.poison(1)
	s.shows(alarm.AppChangesWait, "explain", s.region).tryPrints(0, "deny-bad0")
	s.printsLine(`1 of 2 machines of deny get traffic; 1 held back(?s:.*)deny-bad0 .* held back: its latest change has not passed`, "explain", s.region)
	s.printsLine("earlier version of it: its latest change has not passed", "machine", "get", "deny-bad0")
	s.shows(alarm.MachineHeld).run(1, "denied").ends()
	s.printsLine(`1 of 2 machines(?s:.*)deny-bad0 .* held back: an operator denied`, "explain", s.region)
	s.printsLine("earlier version of it: an operator denied", "machine", "get", "deny-bad0")
	s.shows(alarm.MachineDenied, "explain", s.region).tryPrints(0, "denied")
}

func heldMachineIsReleased(s *scene) {
	_, cure := s.poison(1)
	t := s.shows(alarm.MachineHeld).run(2, "released")
	s.printsLine("2 of 2 machines of release get traffic", "explain", s.region) // it has passed, although no proxy has survived it
	cure()
	t.ends()
}

func severalMachinesAreHeld(s *scene) {
	w, _ := s.poison(2)
	s.shows(alarm.AppChangesWait, "explain", s.region)
	w.does("publish several-bad0 --app several --address 10.0.2.1") // the first try may have had only this one; the next has both
	s.shows(alarm.MachinesHeld).tryPrints(1, "several-bad1")
}
