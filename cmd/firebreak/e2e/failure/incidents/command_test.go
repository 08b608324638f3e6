//go:build integration

package incidents

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// causing has the faults that remedies name. Each returns a function that ends it.
var causing = map[string]func(*process) (end func()){
	"stop":                   stop,
	"kill":                   kill,
	"suspend":                suspend,
	"certifyOtherHost":       certifyOtherHost,
	"certifyBriefly":         certifyFor(soonTTL),
	"callWithOldCertificate": callWithOldCertificate,
	"expire":                 expire,
	"killPeers":              killPeers,
	"addEmptyRegion":         addEmptyRegion,
	"killStrayGlobal":        killStrayGlobal,
}

// addEmptyRegion adds a region without a host, as its first token does.
func addEmptyRegion(global *process) func() {
	global.f.must("region", "add", "nrt")
	return func() {}
}

// killStrayGlobal lets the router meet a global node that never joins the known one, and kills it.
func killStrayGlobal(known *process) func() {
	f, before := known.f, known.f.processes
	f.add("g9")
	stray := f.get("g9")
	f.router.config = f.configOf(f.router)
	f.processes = before                                                                      // nobody waits for its return
	stray.startWith(strings.Replace(f.configOf(stray), strconv.Quote(known.gossip()), "", 1)) // without seeds
	f.restartRouter()
	f.await("the router has met it", f.router, func(s status) error { return s.hasAnswersOf([]*process{stray}) })
	stray.Kill()
	return func() {}
}

func TestCommandsWorkAsPrinted(t *testing.T) {
	t.Parallel()
	for names, cases := range remedies {
		t.Run(strings.ReplaceAll(names, "/", "-"), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, strings.Fields(names)...).start()
			for _, r := range cases {
				t.Logf("%s at %s: %s", r.cause, r.victim, r.command)
				f.try(r)
			}
		})
	}
}

func (f *fleet) try(r remedy) {
	victim := f.get(r.victim)
	end := causing[r.fault](victim)
	s := f.awaitWith("the alarm prints the command", r.flags(f), func(s status) error {
		err := only(cmp.Or(r.place, r.victim), r.cause)(s)
		if err == nil && !slices.ContainsFunc(s.Attention[0].Steps, r.isFor) {
			return fmt.Errorf("want %q among %+v", r.command, s.Attention[0].Steps)
		}
		return err
	})
	steps := s.Attention[0].Steps
	if r.command == removeRegion {
		f.awaitDisconnected(victim.id.Region)
	} else if r.ends && r.place == "" {
		f.awaitMissed(victim)
	}
	f.obey(r, steps[slices.IndexFunc(steps, r.isFor)].Command[1:])
	if r.ends {
		for _, router := range f.where(func(p *process) bool { return p.role == alarm.RoleRouter && p != victim }) {
			f.await("the alarm has ended at "+router.String(), router, status.isQuiet)
		}
	}
	if r.command != removeRegion { // a region does not come back by itself
		end()
		if r.command == evict && isNode(victim) { // its daemon would do this
			f.await("its machine is back", f.router, has(r.victim, alarm.UnconfirmedAfterEviction))
			victim.awaitReady()
			f.must("machine", "confirm", "--socket", victim.path("socket"))
		}
		f.awaitAllWell()
	}
}

// awaitMissed waits until the peers of a process and all routers have noticed its end. One alarm
// does not prove that, and each of them can refuse to remove a process that it takes for alive.
func (f *fleet) awaitMissed(p *process) {
	for _, router := range f.where(func(o *process) bool { return o.role == alarm.RoleRouter && o != p }) {
		f.await(fmt.Sprintf("%v misses %v", router, p), router, func(s status) error {
			if s.answers(p.String()) {
				return fmt.Errorf("want no answer of %v", p)
			}
			return nil
		})
	}
	if p.role == alarm.RoleRouter { // it counts as running while a global node sends it the directory
		f.awaitGlobalSum("firebreak_global_watches", len(f.peersOf(p)))
	}
	if gossips(p) {
		for _, peer := range f.peersOf(p) {
			f.awaitWith(fmt.Sprintf("%v misses %v", peer, p), []string{"--node", peer.grpc()}, func(s status) error { return s.hasLost(p) })
		}
	}
}

// awaitDisconnected waits until only the gateways of other regions are connected to a global node.
// Before that, it refuses to remove a region even with --force.
func (f *fleet) awaitDisconnected(region string) {
	others := f.where(func(p *process) bool { return p.id.Role == identity.Gateway && p.id.Region != region })
	f.awaitGlobalSum("firebreak_global_report_sessions", len(others))
}

// awaitGlobalSum waits until the values of a gauge at all global nodes add up to a number.
func (f *fleet) awaitGlobalSum(gauge string, want int) {
	line := regexp.MustCompile(`(?m)^` + gauge + ` (\d+)$`)
	f.eventually(fmt.Sprint(gauge, " is ", want), func() error {
		sum := 0
		for _, global := range f.in(alarm.RoleGlobal) {
			metrics, err := f.fetchFrom(global, f.operator(), "/metrics")
			match := line.FindSubmatch(metrics)
			if match == nil {
				return errors.Join(err, fmt.Errorf("%v has no such metric", global))
			}
			n, _ := strconv.Atoi(string(match[1])) // it has only digits
			sum += n
		}
		if sum != want {
			return fmt.Errorf("it is %d", sum)
		}
		return nil
	})
}

func (r remedy) flags(f *fleet) []string {
	switch {
	case r.socket:
		return []string{"--socket", f.get(r.via).path("socket")}
	case r.via != "":
		return []string{"--node", f.get(r.via).grpc()}
	}
	return nil
}

// obey runs a printed command. If its guard refuses, it adds the flag that the refusal names.
func (f *fleet) obey(r remedy, args []string) {
	f.t.Logf("firebreak %s", strings.Join(args, " "))
	if r.guard != "" {
		if got := f.run(args...); got.Code == 0 || !strings.Contains(got.Err, r.guard) {
			f.t.Fatalf("want a refusal that names %s: %v", r.guard, got)
		}
		args = append(slices.Clone(args), r.guard)
	}
	code := 0
	if r.command == "status" {
		code = exit.Partial
	}
	if got := f.run(args...); got.Code != code || !strings.Contains(got.Out, r.prints) {
		f.t.Fatalf("want exit %d, and %q in its output: %v", code, r.prints, got)
	}
}
