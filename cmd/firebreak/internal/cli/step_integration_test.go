//go:build integration

package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// scenes are the cases, the slowest first.
var scenes = []struct {
	region string
	play   func(*scene)
}{
	{"hung", proxiesHangAndRestart},
	{"failing", proxyFailsUntilAWithdrawal},
	{"closed", homePortIsClosed},
	{"deny", heldMachineIsDenied},
	{"release", heldMachineIsReleased},
	{"several", severalMachinesAreHeld},
	{"schema", schemaIsNotLoaded},
	{"apart", tableIsDefinedApart},
	{"missed", nodeIsMissedAndReturns},
	{"withheld", recordsAreWithheld},
	{"reseed", nodeMissesAReseed},
	{"lost", nodeLosesItsDisk},
	{"handover", oldCopyRuns},
	{"destroyed", destroyedMachineRuns},
	{"contested", machinesAreContested},
	{"silent", workerWithCopiesIsSilent},
	{"move", moveIsNotFinished},
	{"twin", machineRunsInTwoRegions},
	{"lists", listsAreRefused},
	{"source", daemonStopsAndItsSourceForgets},
	{"idle", appGetsNoTraffic},
	{"unlisted", regionIsNotListed},
	{"refused", reportsAreRefused},
	{"removed", removedRegionRuns},
	{"brake", brakeHoldsWithdrawals},
	{"shrinks", regionLosesApps},
	{"grows", regionGainsApps},
}

// Each case causes alarms in a fleet of real nodes, reads their steps from status or explain,
// and runs each command as printed. The rows about contact and hosts, which are not in
// alarm.FindingRows, are covered by cmd/firebreak/e2e/failure/incidents.
func TestEveryCommandOfAnAlarmWorksAsPrinted(t *testing.T) {
	if testing.Short() {
		t.Skip("runs ten regions at once in one process, whose handshakes time out under the race detector")
	}
	var shared stage
	var played atomic.Int64
	t.Run("shared", func(t *testing.T) {
		s := newServed(t)
		s.person().awaitGlobal()
		var all errgroup.Group // not t.Parallel, which allows one case for each core: they mostly wait
		all.SetLimit(10)
		for _, c := range scenes {
			all.Go(func() error {
				t.Run(c.region, func(t *testing.T) {
					played.Add(1)
					f := newFleet(t)
					f.CA.Authority = s.CA.Authority
					c.play(&scene{fleet: f, global: s.global, router: s.flags[1], region: c.region, me: person{t, t.TempDir()}, hosts: map[string]*host{}, stage: &shared})
				})
				return nil
			})
		}
		_ = all.Wait()
	})
	t.Run("own", func(t *testing.T) {
		played.Add(1)
		globalLosesItsDisk(t, &shared)
	})
	t.Run("snapshot", func(t *testing.T) {
		played.Add(1)
		hostsReturnToASnapshot(t, &shared)
	})
	t.Run("routes", func(t *testing.T) {
		played.Add(1)
		claimsAreRefused(t, &shared)
	})
	if t.Failed() || played.Load() < int64(len(scenes))+3 {
		return // -run has chosen some cases
	}
	for _, r := range alarm.FindingRows() {
		if r.Kind == alarm.Rebuild || slices.Contains([]alarm.Cause{alarm.GenerationsConflict, alarm.DataMissing, alarm.RestorePartial}, r.Cause) {
			continue // they need hosts from init and join, so cmd/firebreak/e2e/failure/dataloss runs them
		}
		if r.Cause == alarm.CertificateRevoked {
			continue // likewise, in cmd/firebreak/e2e/security/issuing
		}
		if r.Cause == alarm.RoutesNotLoaded {
			continue // it needs a host with Caddy, so cmd/firebreak/e2e/install/guide runs it
		}
		for i, s := range r.Steps {
			if _, ok := shared.ran.Load(stepID{r.Cause, i}); !ok && len(s.Command) > 0 {
				t.Errorf("no case runs step %d of %s: %s", i, r.Cause, s.Line())
			}
		}
	}
}

func schemaIsNotLoaded(s *scene) {
	s.list()
	w := s.host("w1")
	w.cfg.Schema = s.t.TempDir()
	write := func(text string) {
		if err := os.WriteFile(filepath.Join(w.cfg.Schema, "a.sql"), []byte(text), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	write(flagsTable)
	w.start().listed()
	write("CREATE TABLE broken (")
	t := s.shows(alarm.SchemaNotLoaded)
	me, args := t.step(0)
	me.sees(says("a.sql"), args...)
	write(flagsTable)
	t.ends()
}

func tableIsDefinedApart(s *scene) {
	dir := s.t.TempDir()
	write := func(columns string) {
		sql := "CREATE TABLE apart (id TEXT NOT NULL PRIMARY KEY" + columns + ")"
		if err := os.WriteFile(filepath.Join(dir, "a.sql"), []byte(sql), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	w1, w2 := s.two()
	w2.stop()
	write(", a TEXT")
	s.me.acts(ok, "schema", "apply", dir, "--socket", w1.socket)
	w1.stop()
	w2.start()
	write(", b TEXT")
	s.me.acts(ok, "schema", "apply", dir, "--socket", w2.socket)
	s.me.acts(ok, "exec", "INSERT INTO apart VALUES ('k', 'hidden')", "--socket", w2.socket)
	w1.start()
	t := s.showsWith(alarm.SchemaConflict, "column b as w2 defined it", "status")
	write(", a TEXT, b TEXT")
	me, args := t.step(0)
	args = slices.Clone(args)
	args[slices.Index(args, "DIR")] = dir
	me.acts(prints("add column"), args...)
	t.ends()
	s.me.sees(says("hidden"), "query", "SELECT b FROM apart", "--socket", w1.socket)
}

func nodeIsMissedAndReturns(s *scene) {
	w1, w2 := s.two()
	w2.does("publish missed-m --app missed --address 10.0.0.1")
	w1.has("missed-m")
	// After its restart w1 may not report, so the router must know its address by then.
	s.me.sees(func(o outcome) bool { return strings.Contains(o.out, w1.cfg.GRPC) }, "status", "-o", "json")
	w2.stop()
	w1.stop()
	w1.start().misses(w2)
	s.shows(alarm.RowsMissed).isGuarded(1, "--allow-shrink").run(1, "evicted", "--allow-shrink").ends()
	w2.start()
	s.shows(alarm.UnconfirmedAfterEviction).run(1, "").ends()
}

func recordsAreWithheld(s *scene) {
	s.list()
	w1 := s.host("w1")
	w1.cfg.MaxWithheld = 1
	w1.cfg.Trip = func(table string, _ store.Row) {
		if table == "fleet_machines" {
			panic("a bad row")
		}
	}
	w1.start().listed()
	w2 := s.host("w2", w1).start().listed()
	w2.does("publish withheld-m --app withheld --address 10.0.0.1")
	s.shows(alarm.WithheldFull).tryPrints(0, "withheld-m")
	w1.stop() // a node counts withheld records once a minute, and at its start
	w1.start()
	s.shows(alarm.RecordsWithheld).tryPrints(0, "withheld-m")
	w2.stop()
	s.shows(alarm.AppRowsWithheld, "explain", "withheld").tryPrints(0, "withheld-m")
}

func nodeMissesAReseed(s *scene) {
	const next = "2-0000000000000008"
	s.me.acts(ok, words("region add reseed --generation "+next)...)
	w1 := s.host("w1")
	w1.cfg.Generation = gossip.Generation{Number: 2, Bits: 8}
	w1.start().listed()
	w2 := s.host("w2")
	w2.start().listed().stop()
	w2.cfg.Seeds, w2.cfg.Generation = []string{w1.cfg.Gossip}, w1.cfg.Generation
	w2.start()
	s.shows(alarm.ReseedMissed, "status", "--socket", w2.socket).run(0, "")
	<-w2.ended
	w2.start()
	s.shows(alarm.ReseedSettling).run(0, "").ends()
}

func nodeLosesItsDisk(s *scene) {
	w1, w2 := s.two()
	w2.does("publish lost-m --app lost --address 10.0.0.1")
	w1.has("lost-m")
	w2.stop()
	if err := os.RemoveAll(w2.cfg.Data); err != nil {
		s.t.Fatal(err)
	}
	w2.start()
	s.shows(alarm.UnconfirmedAfterLoss).run(1, "").ends()
}

// globalLosesItsDisk needs a fleet of its own.
func globalLosesItsDisk(t *testing.T, shared *stage) {
	f := newFleet(t)
	g, stop := f.Global("g1")
	served := &served{fleet: f, global: g.GRPC, flags: append(f.routerOf(g.GRPC), f.as(identity.Operator)...)}
	s := &scene{fleet: f, global: g.GRPC, region: "ams", me: served.person(), stage: shared}
	s.me.awaitGlobal()
	s.list()
	s.me.sees(func(o outcome) bool { return strings.Contains(o.out, "ams") }, "status")
	stop()
	if err := os.RemoveAll(filepath.Join(f.Dir, "g1")); err != nil {
		t.Fatal(err)
	}
	f.GlobalAt(g.GRPC, "g1")
	s.me.awaitGlobal()
	s.shows(alarm.GlobalLacksRegion).run(0, firstGeneration).ends()

	// Explain finds this alarm only in the moments in which status does not know the cause yet.
	seen{Alarm: alarm.New(alarm.AppNotCovered, []string{"region ams"}, alarm.Args{"region": "ams", "detail": "it is stale"}), scene: s}.tryPrints(0, "ams")
}
