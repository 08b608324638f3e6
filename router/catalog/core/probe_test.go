package core_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/follow"
)

func liveRegions(regions ...string) map[string]clusterv1.CoverageState {
	states := map[string]clusterv1.CoverageState{}
	for _, r := range regions {
		states[r] = live
	}
	return states
}

func TestTrafficLeavesAHomeWhoseWorkersLosePower(t *testing.T) {
	for name, router := range map[string]func(*probed){
		"the router has not noticed": func(*probed) {},
		"the router dies with them":  func(p *probed) { p.silent[routerHost] = true },
		"no router has run for long": func(p *probed) {
			p.silent[routerHost] = true
			p.stopRouter()
			p.keepsPool("1 2", time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProbed(t, listening("1"), listening("2"))
			router(p)
			p.setPower(false, p.atHome...)
			p.stopNodes()
			p.run(6 * time.Second)
			if pool := p.pool(); pool != "9" && pool != "9 / 1 2" {
				t.Fatalf("8 s after the power cut, the pool is %q", pool)
			}
			p.run(time.Second)
			p.wantReport(`iad 10.0.0.1 "" unreachable`, `iad 10.0.0.2 "" unreachable`)
			p.setPower(true, p.atHome...)
			p.run(2 * time.Second)
			if pool := p.pool(); !strings.HasPrefix(pool, "1 2") {
				t.Fatalf("2 s after the hosts are back, the pool is %q", pool)
			}
		})
	}
}

// stopEverything stops the nodes and the router. The machines run on.
func (p *probed) stopEverything() {
	p.closed[routerHost+":7601"] = true
	p.stopRouter()
	p.stopNodes()
}

func TestAnOutageOfFirebreakMovesNoTraffic(t *testing.T) {
	p := newProbed(t, listening("1", onShortLivedHost), listening("2"), listening("200"))
	p.stopEverything()
	p.keepsPool("1 2 200", 15*time.Minute)
	p.wantReport()
}

func TestAFaultOfTheProxysOwnNetworkIsNoEvidence(t *testing.T) {
	for _, blip := range []time.Duration{10 * time.Second, 5 * time.Minute} {
		p := newProbed(t, listening("1", onShortLivedHost), listening("200"))
		p.stopEverything()
		p.run(time.Minute)
		p.cutOff = true
		p.keepsPool("1 200", blip)
		p.cutOff = false
		p.keepsPool("1 200", time.Minute)
	}
}

func TestABlipOfAHostHasNoLastingEffect(t *testing.T) {
	p := newProbed(t, listening("1", onShortLivedHost), listening("2"))
	p.stopEverything()
	for range 10 {
		p.setPower(false, p.atHome[0])
		p.run(10 * time.Second)
		p.wantPool("2")
		p.setPower(true, p.atHome[0])
		p.run(2 * time.Second)
		p.wantPool("1 2")
	}
}

func TestAPortThatReopensOnAHostThatKeptAnsweringServesAgain(t *testing.T) {
	p := newProbed(t, listening("1"), listening("2"))
	p.stopEverything()
	p.run(5 * time.Second)
	p.closed["10.0.0.1:80"] = true
	p.keepsPool("1 2", 4*time.Second)
	p.closed["10.0.0.1:80"] = false // a quick restart
	p.keepsPool("1 2", time.Minute)

	p.closed["10.0.0.1:80"] = true
	p.run(8 * time.Second)
	p.keepsPool("2", time.Minute)
	p.wantReport(`iad 10.0.0.1 "1" refused`)
	p.restart()
	p.keepsPool("2", time.Minute)
	p.closed["10.0.0.1:80"] = false
	p.run(2 * time.Second)
	p.keepsPool("1 2", time.Minute)
	p.wantReport()
}

// replaceHost lets a machine's host die, and gives its address to a new one. That refuses the port for a moment,
// and then a stranger opens it.
func (p *probed) replaceHost(m *regionv1.Machine) {
	p.setPower(false, m)
	p.run(20 * time.Second)
	p.closed[m.Addresses[0]+":80"] = true
	p.setPower(true, m)
	p.run(2 * time.Second)
	clear(p.closed)
}

func TestAHostThatWasSilentAndThenRefusedGetsNothingUntilItIsConfirmed(t *testing.T) {
	p := newProbed(t, listening("1"))
	p.stopEverything()
	p.replaceHost(p.abroad[0])
	p.replaceHost(p.atHome[0])
	p.keepsPool("none", time.Minute)
	p.wantReport(`iad 10.0.0.1 "1" dead`, `ams 10.0.0.9 "9" dead`)
	p.restart()
	p.keepsPool("none", time.Minute)
	p.startNodes()
	p.wantPool("1")
	p.run(2 * time.Second)
	p.wantReport(`ams 10.0.0.9 "9" dead`)
}

func TestARestartDoesNotForgetThatAHostWasSilent(t *testing.T) {
	p := newProbed(t, listening("1"), listening("2"))
	p.stopEverything()
	p.setPower(false, p.atHome[0])
	p.run(20 * time.Second)
	p.closed["10.0.0.1:80"] = true
	p.setPower(true, p.atHome[0])
	p.restart()
	p.run(3 * time.Second)
	clear(p.closed)
	p.keepsPool("2", time.Minute)
}

func TestAStoredFindingOfAVanishedHostStillCounts(t *testing.T) {
	p := coldProbed(t)
	if err := p.Probes.Load([]byte(`[{"app":"web","region":"iad","worker":"w1","id":"1","address":"10.0.0.1","finding":"vanished"}]`)); err != nil {
		t.Fatal(err)
	}
	p.Home.StepNode(core.NodeEvent{Kind: core.NodeConnected, Ready: true}, p.now)
	p.Home.StepNode(core.NodeEvent{Kind: core.NodeList, App: "web", Rows: []core.NodeRow{{Machine: withNodeDown(listening("1"))}}}, p.now)
	p.install()
	p.keepsPool("none", time.Minute)
	p.follow(true, listening("1"))
	p.wantPool("1")
}

func TestProbesCountOnlyInARegionThatTheyHaveReached(t *testing.T) {
	for _, drops := range []bool{true, false} {
		p := coldProbed(t)
		p.atHome = []*regionv1.Machine{listening("1", onShortLivedHost), listening("2")}
		p.abroad = []*regionv1.Machine{listening("9")}
		for _, host := range []string{"10.0.0.1", "10.0.0.2"} { // only the proxy has a way there
			p.silent[host] = drops
			p.closed[host+":80"] = !drops
		}
		p.startRouter()
		p.startNodes()
		p.run(time.Minute)
		p.stopEverything()
		p.keepsPool("1 2", 5*time.Minute)
		p.restart()
		p.keepsPool("1 2", 5*time.Minute)
		p.wantReport()
	}
}

func TestProbesCountTwoSecondsAfterTheStart(t *testing.T) {
	p := coldProbed(t)
	p.atHome = []*regionv1.Machine{listening("1")}
	p.abroad = []*regionv1.Machine{listening("9")}
	p.startRouter()
	p.startNodes()
	p.run(2 * time.Second)
	p.setPower(false, p.atHome...)
	p.stopNodes()
	p.run(6 * time.Second)
	p.wantPool("9")
}

func TestADrainHoldsWithoutARouterWhileTheOtherRegionsPortsAnswer(t *testing.T) {
	for name, drain := range map[string]func(*probed){
		"of the region": func(p *probed) { p.Regions([]*routerv1.RegionInfo{{Region: "iad", Draining: true}, {Region: "ams"}}) },
		"of its worker": func(p *probed) {
			p.atHome[0].Suspect = true
			p.atHome[0].Draining = true
			p.startNodes()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProbed(t, listening("1"), listening("2", func(m *regionv1.Machine) { m.Routable = false }))
			drain(p)
			p.install()
			p.wantPool("9 / 1")
			p.closed[routerHost+":7601"] = true
			p.stopRouter()
			p.keepsPool("9 / 1", 15*time.Minute)
			p.restart()
			p.startNodes()
			p.keepsPool("9 / 1", time.Minute)

			p.cutOff = true // so there is no witness
			p.run(8 * time.Second)
			p.keepsPool("1 / 9", time.Minute)
			p.cutOff = false
			p.run(3 * time.Second)
			p.keepsPool("9 / 1", time.Minute)
		})
	}
}

func TestARegionThatAnswersComesBeforeOneOfWhichOnlyThePortsAnswer(t *testing.T) {
	p := newProbed(t)
	p.send(in("fra", listening("8", withRoute)))
	p.send(in("fra", live))
	p.run(time.Minute)
	p.wantPool("9 8")
	p.send(in("ams", stale))
	p.install()
	p.keepsPool("8 / 9", time.Minute)
}

func TestAShortLivedHostThatVanishesGetsNothingUntilItIsConfirmed(t *testing.T) {
	only := listening("1", onShortLivedHost)
	p := newProbed(t, only)
	p.abroad = nil
	p.atHome = []*regionv1.Machine{withNodeDown(only)}
	p.setPower(false, only)
	p.startNodes()
	p.startRouter()
	p.keepsPool("1", 58*time.Second)
	p.run(5 * time.Second)
	p.wantPool("none")
	if app := p.apps["web"]; len(app.Endpoints)+len(app.Unhealthy) > 0 || app.Idle != 1 {
		t.Errorf("the app is %+v, want one idle machine", app)
	}

	p.setPower(true, only) // a stranger has the address
	tried := p.tried["10.0.0.1:80"]
	p.keepsPool("none", time.Minute)
	if more := p.tried["10.0.0.1:80"] - tried; more > 0 {
		t.Errorf("the stranger got %d probes", more)
	}
	p.restart()
	p.keepsPool("none", time.Minute)
	p.startRouter()
	p.startNodes()
	p.keepsPool("none", time.Minute)

	p.atHome = []*regionv1.Machine{only}
	p.startNodes()
	p.run(2 * time.Second)
	p.wantPool("1")
}

func TestTwoRefusalsAroundAFaultOfTheOwnNetworkAreNoEvidence(t *testing.T) {
	p := newProbed(t, listening("1"), listening("2"))
	p.stopEverything()
	p.run(5 * time.Second)
	p.closed["10.0.0.1:80"] = true
	for _, cutOff := range []bool{false, true, true, true, true, false} {
		p.cutOff = cutOff
		p.keepsPool("1 2", 2*time.Second)
	}
	clear(p.closed)
	p.keepsPool("1 2", time.Minute)
}

func TestAPortThatRefusesComesBeforeAHostThatDoesNotAnswer(t *testing.T) {
	p := newProbed(t, listening("1"), listening("2"))
	p.setPower(false, p.abroad...)
	p.stopEverything()
	p.closed["10.0.0.2:80"] = true
	p.setPower(false, p.atHome[0])
	p.run(20 * time.Second)
	p.wantPool("2 / 1 9")
}

func TestADrainErasesNoEvidence(t *testing.T) {
	p := newProbed(t, listening("1"), listening("2"))
	down := withNodeDown(p.atHome[1])
	p.follow(true, p.atHome[0], down)
	p.replaceHost(down)
	p.wantPool("1")
	down.Draining = true
	p.follow(true, p.atHome[0], down)
	p.keepsPool("1", 10*time.Second)
}

func TestOnlyTheRoutedPortOfAMachineCounts(t *testing.T) {
	withSidecar := listening("1", withRoute, func(m *regionv1.Machine) {
		m.Services = append(m.Services, &regionv1.Service{Name: "metrics", Port: 9090})
	})
	p := newProbed(t, withSidecar, listening("2"))
	p.closed["10.0.0.1:80"] = true
	p.stopEverything()
	p.run(10 * time.Second)
	p.wantPool("2")
}

func TestMachinesThatAreKeptBesideANodeWithAnEmptyDiskAreProbed(t *testing.T) {
	p := newProbed(t, listening("1", onShortLivedHost))
	p.setPower(false, p.atHome...)
	p.stopRouter()
	p.at = 1 // the list of an unready node counts only with its workers' positions
	p.follow(false, listening("2", onShortLivedHost))
	p.run(8 * time.Second)
	p.wantPool("2")
	if n := p.tried["10.0.0.2:80"]; n > 0 {
		t.Errorf("the new host's machine got %d probes", n)
	}
}

// The catalog keeps its own version of such a machine for 30 s, and that version was confirmed.
func TestAReadyNodeThatLagsConfirmsNoDeadMachine(t *testing.T) {
	dead := listening("1", onShortLivedHost)
	for name, tt := range map[string]struct {
		outage time.Duration
		listed []*regionv1.Machine
	}{
		"it says that the vanished host is down": {2 * time.Minute, []*regionv1.Machine{withNodeDown(dead), listening("2")}},
		"it lacks the vanished host's machine":   {2 * time.Minute, []*regionv1.Machine{listening("2")}},
		"it takes over before the first probe":   {0, []*regionv1.Machine{withNodeDown(dead), listening("2")}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProbed(t, dead, listening("2"))
			p.at = 2
			p.startNodes()
			p.setPower(false, dead)
			p.stopEverything()
			p.run(tt.outage)

			p.at = 1
			list := core.NodeEvent{Kind: core.NodeList, App: "web"}
			for _, m := range tt.listed {
				list.Rows = append(list.Rows, core.NodeRow{Machine: m, Position: p.position()})
			}
			p.Home.StepNode(core.NodeEvent{Kind: core.NodeConnected, Ready: true, Positions: follow.Positions{fleet.Worker(dead.Worker): p.position()}}, p.now)
			p.Home.StepNode(list, p.now)
			p.install()
			if tt.outage == 0 {
				p.run(6 * time.Second)
			} else {
				p.setPower(true, dead) // a stranger has the address
			}
			p.keepsPool("2", time.Minute)
		})
	}
}

func TestARouterThatLagsConfirmsNoDeadMachine(t *testing.T) {
	dead := listening("1", onShortLivedHost)
	p := newProbed(t, dead, listening("2"))
	p.at = 2
	p.startNodes()
	p.setPower(false, dead)
	p.stopEverything()
	p.run(10 * time.Second)
	p.wantPool("2")

	p.at = 1
	p.connect()
	p.router(in("iad", &routerv1.RegionReset{}), in("iad", withNodeDown(dead)), in("iad", listening("2")), in("iad", live), in("iad", &routerv1.RegionSynced{}))
	p.keepsPool("2", time.Minute)
}

func TestTheReviewOfASilentRegionCountsAsWork(t *testing.T) {
	p := newProbed(t, listening("1"))
	for i := range 100 {
		p.send(in("ams", listening(fmt.Sprint(100+i))))
	}
	p.send(in("ams", stale))
	p.run(time.Minute)
	p.send(in("ams", stale)) // it changes no endpoint
	p.install()
	if work := p.Work(); work < 100 {
		t.Errorf("the work is %d, after a review of 100 machines", work)
	}
	p.install()
	if work := p.Work(); work > 0 {
		t.Errorf("the work is %d, without a review", work)
	}
}

func TestAPermanentHostNeverVanishes(t *testing.T) {
	p := newProbed(t, listening("1"))
	p.stopEverything()
	p.setPower(false, p.atHome...)
	p.run(time.Hour)
	p.wantPool("9 / 1")
	p.restart()
	p.wantPool("9")
	p.run(time.Minute)
	p.setPower(true, p.atHome...)
	p.run(2 * time.Second)
	p.wantPool("1")
}

func TestVanishedHostsStillCauseASpill(t *testing.T) {
	p := newProbed(t, listening("1"), listening("2", onShortLivedHost), listening("3", onShortLivedHost), listening("4", onShortLivedHost))
	p.setPower(false, p.atHome[1:]...)
	p.follow(true, p.atHome[0], withNodeDown(p.atHome[1]), withNodeDown(p.atHome[2]), withNodeDown(p.atHome[3]))
	p.run(2 * time.Minute)
	p.wantPool("1 9")
}

func TestAMachineThatRefusesToBeTheLastResortGetsNothingWhileItIsUnreachable(t *testing.T) {
	leader := listening("1", func(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"last_resort":false}}` })
	p := newProbed(t, leader)
	p.stopEverything()
	p.setPower(false, leader)
	p.run(20 * time.Second)
	p.wantPool("9")
}

func TestPortsThatWereNeverOpenAreNoEvidenceWhileAnotherIs(t *testing.T) {
	several := listening("1", func(m *regionv1.Machine) {
		m.Services = []*regionv1.Service{{Name: "admin", Port: 81}, {Name: "metrics", Port: 82}, {Name: "dns", Port: 53, Protocol: "udp"}, {Port: 80}}
	})
	database := listening("2", func(m *regionv1.Machine) {
		m.Worker = "w1"
		m.Addresses = several.Addresses
		m.Services[0].Port = 5432
	})
	p := newProbed(t, several, database)
	p.closed["10.0.0.1:81"] = true
	p.silent["10.0.0.1:82"] = true
	p.silent["10.0.0.1:5432"] = true
	p.stopEverything()
	p.keepsPool("1 2", 2*time.Minute)
	if n := p.tried["10.0.0.1:53"]; n > 0 {
		t.Errorf("the UDP port was tried %d times", n)
	}
}

func TestClosedPortsAreNoEvidenceAfterABlipHasHiddenTheOpenOne(t *testing.T) {
	for blip := 10 * time.Second; blip < 18*time.Second; blip += time.Second {
		p := newProbed(t, listening("2"), listening("1", func(m *regionv1.Machine) {
			for port := range uint32(7) {
				m.Services = append(m.Services, &regionv1.Service{Name: fmt.Sprint("closed", port), Port: 81 + port})
			}
		}))
		for port := range 7 {
			p.closed[fmt.Sprint("10.0.0.1:", 81+port)] = true
		}
		p.cutOff = true
		p.stopEverything()
		p.run(blip)
		p.cutOff = false
		p.keepsPool("1 2", time.Minute)
	}
}

// A router needs up to 20 s to notice that it has lost the home, so its word counts only after that.
func TestProbesEndOnceARouterHasOutlivedTheLossOfTheNodes(t *testing.T) {
	p := newProbed(t, listening("1"))
	p.stopNodes()
	p.run(21 * time.Second)
	clear(p.tried)
	p.keepsPool("1", time.Minute)
	if n := p.tried["10.0.0.1:80"]; n > 0 {
		t.Errorf("the machine got %d probes", n)
	}
}

func TestAConfirmedMachineWithoutARouteSeesNoProbeOnceItsRegionIsReached(t *testing.T) {
	draining := listening("2", func(m *regionv1.Machine) {
		m.Suspect = true
		m.Draining = true
	})
	p := newProbed(t, listening("1"), draining)
	clear(p.tried)
	p.abroad = append(p.abroad, listening("8"))
	p.startRouter()
	p.startNodes() // a change of nodes
	p.stopRouter()
	p.run(5 * time.Second)
	p.startRouter()
	p.run(time.Minute)
	p.restart()
	p.run(500 * time.Millisecond)
	p.startRouter()
	p.run(time.Minute) // the nodes' port is closed
	p.send(in("iad", stale))
	p.follow(false, p.atHome...)
	p.run(time.Minute) // a node that is not ready
	delete(p.tried, "10.0.0.9:80")
	if len(p.tried) > 0 {
		t.Errorf("probes went to %v", p.tried)
	}
}

func TestAClosedPathIsReportedWithinAMinuteAndMovesNoTraffic(t *testing.T) {
	p := newProbed(t, listening("1", withRoute), listening("2", withRoute), listening("3", withRoute))
	p.silent["10.0.0.9"] = true
	p.closed["10.0.0.2:80"] = true
	p.keepsPool("1 2 3", 25*time.Second)
	p.wantReport()
	p.keepsPool("1 2 3", 35*time.Second)
	if got := p.report(); !slices.Contains(got, "closed ams web 10.0.0.9:80 refused=false") {
		t.Fatalf("after a minute, the report has %q", got)
	}
	p.keepsPool("1 2 3", 30*time.Second) // the two other hosts of iad may have their turns first
	p.wantReport("closed ams web 10.0.0.9:80 refused=false", "closed iad web 10.0.0.2:80 refused=true")
	clear(p.silent)
	clear(p.closed)
	p.run(17 * time.Second)
	p.wantReport()
}

func TestOneClosedPortIsItsMachinesFaultIfAnotherPortOfItsHostAnswers(t *testing.T) {
	p := newProbed(t, listening("1", withRoute))
	for i, app := range []string{"broken", "db"} {
		msg := in("iad", listening(app, func(m *regionv1.Machine) {
			m.App = app
			m.Worker = "w1"
			m.Addresses = []string{"10.0.0.1"}
			m.Services[0].Port = 81 + uint32(i)
		}))
		p.Home.StepNode(core.NodeEvent{Kind: core.NodeList, App: app, Rows: []core.NodeRow{{Machine: msg.GetMachine(), Position: p.position()}}}, p.now)
	}
	p.closed["10.0.0.1:80"] = true
	p.closed["10.0.0.1:81"] = true
	p.run(time.Minute)
	for range 20 {
		p.wantReport("closed port iad web 10.0.0.1:80")
		p.run(15 * time.Second)
	}
	if _, paths := p.Probes.Findings(); paths != 0 {
		t.Errorf("%d paths count as closed", paths)
	}
	p.closed["10.0.0.1:82"] = true
	p.run(time.Minute)
	p.wantReport("closed iad web 10.0.0.1:80 refused=true")
}

func TestOnlyLoopbackIsProbedIfThatIsAsked(t *testing.T) {
	p := coldProbed(t)
	p.Probes.LoopbackOnly = true
	p.atHome = []*regionv1.Machine{listening("1", withRoute), listening("2", func(m *regionv1.Machine) { m.Addresses[0] = "127.0.0.2" })}
	p.Place.OneHost = true
	p.startNodes()
	p.stopNodes()
	p.run(time.Minute)
	if p.tried["10.0.0.1:80"] > 0 || p.tried["127.0.0.2:80"] == 0 {
		t.Errorf("probes went to %v", p.tried)
	}
}

func TestASilentRegionHasNoClosedPath(t *testing.T) {
	p := newProbed(t, listening("1"))
	p.setPower(false, p.abroad...)
	p.send(in("ams", stale))
	p.keepsPool("1", 5*time.Minute)
	p.wantReport(`ams 10.0.0.9 "" unreachable`)
}

func TestAHugeSilentRegionKeepsTheBudgetAndDoesNotDelayTheHome(t *testing.T) {
	p := newProbed(t, listening("1"), listening("2"))
	for i := range 240_000 {
		m := listening(fmt.Sprintf("m%06d", i), func(m *regionv1.Machine) { m.Addresses[0] = fmt.Sprintf("10.%d.%d.%d", 100+i>>16, i>>8&255, i&255) })
		msg := in("ams", m)
		msg.App = fmt.Sprint("app", i/100)
		p.Step(msg, p.now)
	}
	p.stopRouter()
	p.run(20 * time.Second)
	p.setPower(false, p.atHome...)
	p.stopNodes()
	p.run(6 * time.Second)
	p.wantPool("9 / 1 2")
	if most := p.busiestSecond(); most > 200 || most < 150 {
		t.Errorf("up to %d connections began in a second, want 150 to 200", most)
	}
}

func TestACatalogWithoutAHomeProbesToo(t *testing.T) {
	p := coldProbed(t)
	p.Place.Home = ""
	p.Connected()
	for _, m := range []*regionv1.Machine{listening("1", onShortLivedHost), listening("2"), listening("3")} {
		p.Step(in("ams", m), p.now)
	}
	p.Step(in("ams", live), p.now)
	p.stopRouter()
	p.silent["10.0.0.1"] = true
	p.silent["10.0.0.2"] = true
	p.run(20 * time.Second)
	p.wantPool("3")
	p.silent["10.0.0.3"] = true
	p.run(time.Minute)
	p.wantPool("2 3")
}

func FuzzLoadFindings(f *testing.F) {
	f.Add([]byte(`[{"app":"web","region":"iad","worker":"w1","id":"1","address":"10.0.0.1","finding":"vanished"}]`))
	f.Add([]byte(`[{"app":"web","region":"iad","worker":"w1","id":"1","address":"","finding":"displaced"},null]`))
	f.Fuzz(func(t *testing.T, data []byte) {
		p := coldProbed(t)
		if p.Probes.Load(data) != nil {
			return
		}
		p.Home.StepNode(core.NodeEvent{Kind: core.NodeChange, App: "web", Rows: []core.NodeRow{{Machine: withNodeDown(listening("1"))}}}, p.now)
		p.run(3 * time.Second)
		p.follow(true, listening("1"))
		p.run(3 * time.Second)
		p.wantPool("1")
	})
}
