package cli_test

import (
	"net"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// verbFleet has the regions ams and iad with one worker each, and the machine m1 in iad.
func verbFleet(t *testing.T) (*served, person) {
	s := newServed(t, "ams", "iad")
	s.workers["iad"].says("publish m1 --app web --address 10.0.0.1", 0)
	s.workers["ams"].says("publish m2.ams-1.ams --app web --address 10.0.0.2", 0)
	me := s.person()
	me.sees(says("2 of 2 machines"), "explain", "web")
	me.sees(reaches("iad-1"), "status", "-o", "json")
	me.sees(reaches("ams-1"), "status", "-o", "json")
	me.awaitGlobal()
	return s, me
}

// verbCase is a command, its exit code, and a part of its output.
type verbCase struct {
	line string
	code int
	says string
}

func (p person) tries(cases ...verbCase) {
	p.t.Helper()
	for _, c := range cases {
		if got := p.runs(words(c.line, longTimeout)...); got.code != c.code || !says(c.says)(got) {
			p.t.Errorf("%s: want exit %d and %q, got %v", c.line, c.code, c.says, got)
		}
	}
}

func TestOneVerbDrainsAMachineAWorkerOrARegion(t *testing.T) {
	s, me := verbFleet(t)
	me.tries(
		verbCase{"drain m1 m2.ams-1.ams", 0, "To undo this: firebreak undrain machine/m1 m2.ams-1.ams"},
		verbCase{"undrain machine/m1 m2.ams-1.ams --json", 0, `"changed":2,"unchanged":0`},
		verbCase{"drain iad-1", 0, "worker iad-1 is draining; 1 machines"},
		verbCase{"undrain m1", 0, "m1 had no drain of its own\nWorker iad/iad-1 is still drained, so its machines come last. To undo that: firebreak undrain iad/iad-1\n"},
		verbCase{"drain iad/iad-1 --wait 1ms", exit.Failed, "still has machines"},
		verbCase{"undrain region/iad/iad-1 --json", 0, `{"worker":"iad-1","draining":false`},
		verbCase{"drain ams", 0, "region ams is being drained"},
		verbCase{"undrain region/ams --json", 0, `"draining":false`},
		verbCase{"undrain ams --node " + s.global, 0, "region ams was not drained"},
		verbCase{"drain ams --node " + s.global, 0, "region ams is being drained"},
		verbCase{"undrain ams --node " + s.global, 0, "region ams is no longer"},
		verbCase{"drain m1 --node " + s.global, exit.NotFound, "to a router"},
		verbCase{"drain nothing", exit.NotFound, `no machine, worker or region with the name "nothing"`},
		verbCase{"drain m1 nothing", exit.NotFound, "no worker or region of that name"},
		verbCase{"drain iad1", exit.NotFound, "did you mean iad or iad-1?"},
		verbCase{"drain ams/iad-1", exit.NotFound, "iad/iad-1"},
		verbCase{"drain region/nothing", exit.NotFound, "nothing"},
		verbCase{"drain r1", exit.NotFound, "router/r1 is a process without machines"},
		verbCase{"drain m1 ams", exit.Usage, "a command of its own"},
		verbCase{"drain m1 --wait 1s", exit.Usage, "only to a worker"},
		verbCase{"drain machine/", exit.Usage, "empty"},
	)
	s.startEdgeOf("e1", s.flags[1], routedEdge("iad"))
	me.sees(says(`"e1"`), "status", "-o", "json")
	me.tries(
		verbCase{"drain e1 m1", exit.Usage, "edge/e1 needs a command of its own"},
		verbCase{"drain edge/e2", exit.NotFound, "did you mean edge/e1"},
		verbCase{"undrain e1 --json", 0, `{"edge":"e1","drained":false,"left":["e1"]}`},
	)
	if got := me.runs("drain", "e1", "--timeout", "10s"); !exitsWith(exit.Partial, "has not confirmed", "proxy.health")(got) {
		t.Errorf("an edge without a health URL: %v", got)
	}
	me.sees(hasRow("edge/e1", "drained"), "route", "list")
	me.tries(verbCase{"leave e1", exit.Failed, "is still running"})
	me.on(s.workers["ams"]).tries(verbCase{"drain m2", 0, "m2.ams-1.ams is drained"})

	s.workers["iad"].says("publish ams --app db --address 10.0.0.3", 0)
	s.workers["iad"].says("publish iad-1.iad-1.iad --app db --address 10.0.0.4", 0)
	me.tries(verbCase{"drain m1 ams", exit.Usage, "give one of machine/ams, region/ams"})
	me.on(s.workers["iad"]).tries(verbCase{"drain iad-1", exit.Usage, "give one of iad/iad-1, machine/iad-1"})
	if got := me.runs("machine", "list", "--socket", s.workers["iad"].socket); !ok(got) || says("drain")(got) || says("drain")(me.runs("region", "list")) {
		t.Errorf("a refused command has changed something: %v", got)
	}
	me.tries(verbCase{"drain machine/ams", 0, "ams is drained"})
}

func TestVerbsWorkWhileARegionIsDead(t *testing.T) {
	s, me := verbFleet(t)
	s.workers["ams"].stop()
	me.sees(says("Start the region's nodes"), "status")
	me.tries(
		verbCase{"drain iad", 0, "has 1 app; not answering: ams\n"},
		verbCase{"drain iad", 0, "warning: no region is left"},
		verbCase{"undrain iad", 0, "not answering: ams; left to take traffic: iad\n"},
		verbCase{"drain ams", 0, "region ams is being drained"},
		verbCase{"drain m1", 0, "m1 is drained"},
		verbCase{"drain iad-1", 0, "is draining"},
		verbCase{"drain ams-1", exit.Unanswered, "the node of worker ams/ams-1 stores its drains, so it must answer"},
		verbCase{"drain m2.ams-1.ams", exit.Unanswered, "permanently gone: firebreak leave ams-1 --allow-shrink"},
		verbCase{"drain nothing", exit.Partial, "not every region answered: region ams"},
		verbCase{"leave nothing", exit.Partial, "ams, which did not answer"},
		verbCase{"leave iad", exit.Failed, "stop its nodes first"},
		verbCase{"leave ams iad", exit.Usage, "a command of its own"},
		verbCase{"leave ams", exit.Failed, "firebreak leave region/ams --force"},
		verbCase{"leave region/ams", exit.Failed, "firebreak leave region/ams --force"},
		verbCase{"leave region/ams --force", 0, "region ams is removed"},
	)
}

func TestADrainWarnsOfAppsThatNoOtherRegionCanServe(t *testing.T) {
	s, me := verbFleet(t)
	me.tries(verbCase{"drain iad --json", 0, `"left":["ams"],"region":"iad","silent":[],"stranded_apps":[]`})
	s.workers["iad"].says("publish db1 --app db --address 10.0.0.3", 0)
	s.workers["ams"].says("publish db2 --app db --address 10.0.0.4 --state starting", 0)
	me.sees(says("1 of 2 machines"), "explain", "db")
	me.tries(verbCase{"drain iad", 0, "so they go down if you shut iad down: db\n"})
}

func TestADrainWarnsOfAppsThatNoOtherWorkerCanServe(t *testing.T) {
	s, me := verbFleet(t)
	s.workers["iad"].says("publish db1 --app db --address 10.0.0.3", 0)
	me.tries(
		verbCase{"drain iad-1", 0, "so they go down there without iad-1: db, web\n"},
		verbCase{"drain iad-1 --json", 0, `"stranded_apps":["db","web"]`},
		verbCase{"undrain iad-1 --json", 0, `"apps":{"db":1,"web":1}}`},
	)
}

func TestVerbsSayThatNoGlobalNodeAnswers(t *testing.T) {
	f := newFleet(t)
	g, stop := f.Global("g1")
	s := &served{fleet: f, flags: f.routerOf(g.GRPC)}
	me := s.person()
	me.awaitGlobal()
	stop()
	for _, line := range []string{"drain region/iad", "revoke iad/w1", "leave iad/w1"} {
		me.tries(verbCase{line, exit.Unanswered, "no global node answers, and this command needs one: start a global node first"})
	}
}

func TestWhereBlamesTheGlobalNodesOnlyForRegionsThatWereFresh(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	stale := func(region string, ageMS int64) *clusterpb.Coverage {
		return &clusterpb.Coverage{Region: region, State: clusterpb.CoverageState_COVERAGE_STATE_STALE, AgeMs: ageMS}
	}
	router := f.ServeRouter(&fakeRouter{lookup: &routerpb.LookupResponse{
		Regions:        []*routerpb.Found{{Region: "iad", Class: 1}, {Region: "ams", Class: 1}},
		Coverage:       []*clusterpb.Coverage{stale("iad", 62_000), stale("ams", 300_000)},
		DirectoryAgeMs: 60_000,
	}})
	got := run(t, "", words("where web --router "+router, f.as(identity.Operator)...)...)
	wantText(t, got, exit.Partial, "start a global node", "region ams: stale")
	if !row(got.out, "iad", "stale: no global node has answered since") || !row(got.out, "ams", "stale: no answer since") || says("region iad")(got) {
		t.Error(got)
	}
}

// A region whose packets are dropped takes as long as the command lets it.
func TestARegionThatHangsLeavesTimeToDrainAMachineElsewhere(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	w := f.worker("iad", "w1")
	w.says("publish m1 --app web", 0)
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer hung.Close()
	router := f.ServeRouter(&fakeRouter{
		known: []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{w.grpc}}, {Region: "ams", Gateways: []string{hung.Addr().String()}}},
		fleet: &routerpb.FleetResponse{Processes: []*routerpb.Process{{Role: "region", Region: "iad", Name: "w1", Address: w.grpc}}},
	})
	wantText(t, run(t, "", words("drain m1 --router "+router, f.as(identity.Operator)...)...), 0, "m1 is drained")
}

func TestVerbsWorkAtAWorkersSocket(t *testing.T) {
	t.Parallel()
	w := newFleet(t).worker("iad", "w1")
	w.says("publish web.w1.iad --app web", 0)
	at := " --socket " + w.socket
	person{t, t.TempDir()}.tries(
		verbCase{"drain web" + at, 0, "web.w1.iad is drained"},
		verbCase{"drain w1" + at, 0, "worker w1 is draining"},
		verbCase{"undrain iad/w1" + at, 0, "gets traffic normally"},
		verbCase{"drain ams/w1" + at, exit.NotFound, "ams/w1"},
		verbCase{"drain iad" + at, exit.Usage, "only a global node"},
		verbCase{"drain region/ams" + at, exit.Usage, "only a global node"},
		verbCase{"leave iad" + at, exit.Usage, "only a global node"},
		verbCase{"leave w9" + at, exit.NotFound, "no peer"},
		verbCase{"leave w9 --no-revoke" + at, exit.NotFound, "w9"},
		verbCase{"leave --no-revoke", exit.Usage, "NAME is missing"},
	)
}
