//go:build integration

package cli_test

import (
	"context"
	"io"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

func oldCopyRuns(s *scene) {
	w1, w2 := s.two()
	w1.does("publish handover-m --app handover --address 10.0.0.1")
	w2.has("handover-m")
	w1.stop()
	w1.start()
	w2.does("takeover handover-m --app handover --address 10.0.0.2")
	s.shows(alarm.HandoverWaits).run(1, "").ends()
	s.shows(alarm.OldCopyRuns).run(0, "").ends()
}

func destroyedMachineRuns(s *scene) {
	w1, w2 := s.two()
	w1.does("publish destroyed-m --app destroyed --address 10.0.0.1")
	w2.has("destroyed-m")
	w2.does("destroy destroyed-m")
	s.shows(alarm.DestroyedCopyRuns).run(0, "").ends()

	w1.does("publish job0 --app destroyed --address 10.0.0.1")
	w1.does("withdraw job0 --why destroyed")
	w1.gets(answered, "reconcile -f "+s.machines(1, `{"id":"job#","app":"destroyed","state":"started","addresses":["10.0.0.1"]}`))
	s.shows(alarm.DestroyedButListed).run(0, "").ends()
}

// contest publishes the machines of a file on two workers that do not hear each other.
func contest(w1, w2 *host, file string) {
	w2.stop()
	w1.does("publish -f " + file)
	w1.stop()
	w2.start().does("publish -f " + file)
	w1.start().does("confirm")
	w2.does("confirm")
}

func machinesAreContested(s *scene) {
	w1, w2 := s.two()
	contest(w1, w2, s.machines(11, `{"id":"it's #","app":"contested","state":"started","addresses":["10.0.0.1"]}`))
	me, list := s.shows(alarm.MoreCopies).step(0)
	wantText(s.t, me.sees(ok, list...), 0, "contested")
	for step := range 2 {
		t := s.shows(alarm.MachineContested, "explain", "contested").run(step, "")
		s.polls([]string{"machine", "get", t.Args["machine"], "-o", "json"}, func(o outcome) bool {
			return strings.Contains(o.out, `"contested"`) && !regexp.MustCompile(`"contested": ?true`).MatchString(o.out)
		})
	}
}

func workerWithCopiesIsSilent(s *scene) {
	w1, w2 := s.two()
	w2.does("publish silent-old --app silent --address 10.0.0.1")
	w2.does("publish silent-dead --app silent --address 10.0.0.2")
	w1.has("silent-dead")
	contest(w1, w2, s.machines(1, `{"id":"silent-twice","app":"silent","state":"started","addresses":["10.0.0.3"]}`))
	s.shows(alarm.MachineContested)
	w1.does("takeover silent-old --app silent --address 10.0.0.4")
	w1.does("destroy silent-dead")
	w2.stop()
	w1.misses(w2)
	const hint = "--no-revoke"
	old := s.showsWith(alarm.OldCopyRuns, hint, "status").isGuarded(1, "--allow-shrink")
	dead := s.showsWith(alarm.DestroyedCopyRuns, hint, "status").isGuarded(1, "--allow-shrink")
	s.showsWith(alarm.MachineContested, hint, "status").isGuarded(2, "--allow-shrink").run(2, "evicted", "--allow-shrink").ends()
	old.ends()
	dead.ends()
}

func moveIsNotFinished(s *scene) {
	w := s.one()
	w.does("publish move-m --app move --address 10.0.0.1")
	w.has("move-m")
	for _, step := range []int{2, 1} {
		w.does("move move-m --to elsewhere/w9")
		s.shows(alarm.MoveUnfinished).tryPrints(0, "move/w1").run(step, "").ends()
	}
}

func machineRunsInTwoRegions(s *scene) {
	here := s.one()
	other := *s
	other.region = "twin2"
	there := other.one()
	watching := s.Go(func(ctx context.Context) error { // a router finds it only among the apps that it watches
		for ctx.Err() == nil { // a watch ends if its first connection fails
			cli.Main(ctx, cli.Config{Args: []string{"watch", "twin"}, Out: io.Discard, Err: io.Discard, Run: s.me.run})
			_ = backoff.Wait(ctx, longestPause)
		}
		return nil
	})
	defer watching()
	for step := range 2 {
		here.does("publish twin-m --app twin --address 10.0.0.1")
		there.does("publish twin-m --app twin --address 10.0.0.2")
		s.shows(alarm.MachineInRegions, "explain", "twin")
		s.shows(alarm.MachineInRegions).run(step, "").ends()
		there.gets(answered, "withdraw twin-m")
		here.gets(answered, "withdraw twin-m")
	}
	there.does("publish twin-taken --app twin --address 10.0.0.2") // the older copy is the last by name
	here.does("takeover twin-taken --app twin --address 10.0.0.1")
	s.shows(alarm.MachineInRegions, "explain", "twin").run(0, "")
	here.does("takeover twin-taken") // fails unless the newer copy is left
	there.does("publish twin-taken --app twin --address 10.0.0.2")
	other.shows(alarm.MachineInRegions).run(0, "").ends()
	here.does("takeover twin-taken")
	here.does("withdraw twin-taken")
}

func listsAreRefused(s *scene) {
	w := s.one()
	w.does("reconcile -f " + s.machines(12, `{"id":"lists-#","app":"lists","state":"started","addresses":["10.0.0.1"]}`))
	w.gets(refusedFor("--allow-shrink"), "reconcile -f -")
	s.shows(alarm.ListShrinks).run(1, "12").ends()
	w.gets(refusedFor("--allow-shrink"), "reconcile -f "+s.machines(12, `{"id":"lists-#","app":"lists","state":"started"}`))
	s.shows(alarm.ListLacksAddresses).run(1, "12").ends()
	for _, step := range []int{1, 2} {
		w.does("reconcile -f - --allow-shrink")
		s.showsWith(alarm.MachinesEnded, "ended.ndjson", "status").run(step, "").ends()
	}
}

func appGetsNoTraffic(s *scene) {
	w := s.one()
	w.does("publish idle-m --app idle")
	s.shows(alarm.AppsUnroutable).tryPrints(0, "idle-m")
	s.shows(alarm.MachineIdle, "explain", "idle").tryPrints(0, "it has no address")
	w.does("publish idle-m --app idle --address 10.0.0.1 --port dns=53/udp")
	s.shows(alarm.AppLacksService, "explain", "idle").tryPrints(1, "1 of 1 machines")
}
