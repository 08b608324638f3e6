//go:build integration

package incidents

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// kind is a kind of fault.
type kind struct {
	name  string
	at    func(*process) bool         // where it makes sense
	wide  func(*process) []*process   // the processes that it hits; nil for only the drawn one
	begin func(*process) (end func()) // is called once, for the drawn process

	shows []alarm.Kind          // status has to name one of these; none for what is no fault
	cause alarm.Cause           // that it has to end at if no other fault blurs it; empty for any
	place func(*process) string // where; nil means at each process that it hits

	silences bool // it keeps processes from their peers or from the router, so it can hide other faults
	dies     bool // peers count a death, or the next start counts a crash
	lasts    bool // its alarm stays for ten minutes after its end
}

func anywhere(*process) bool             { return true }
func isNode(p *process) bool             { return p.role == alarm.RoleRegion }
func isGlobal(p *process) bool           { return p.role == alarm.RoleGlobal }
func isEdge(p *process) bool             { return p.role == alarm.RoleEdge }
func isShortLived(p *process) bool       { return p.id.Name == "e2" }
func gossips(p *process) bool            { return isNode(p) || isGlobal(p) }
func hasTwoPeers(p *process) bool        { return isNode(p) && len(p.f.peersOf(p)) == 2 }
func isNotAsked(p *process) bool         { return p != p.f.router }
func isDialed(p *process) bool           { return isNotAsked(p) && !isEdge(p) }
func wholeCluster(p *process) []*process { return p.f.in(p.cluster()) }

var (
	silent        = []alarm.Kind{alarm.NodeSilent, alarm.EdgeSilent}
	ofCertificate = []alarm.Kind{alarm.Certificate}
	badFiles      = []alarm.Kind{alarm.BadCertificate}
)

// kinds has the faults in the order in which a combination begins them: first those that a process
// has to report itself.
var kinds = []kind{
	{name: "slow fsync", at: anywhere, begin: slowFsync, shows: []alarm.Kind{alarm.SlowDisk}},
	{name: "crash loop", at: isNotAsked, begin: crashLoop, shows: []alarm.Kind{alarm.Restarts}, dies: true, lasts: true},
	{name: "flapping", at: hasTwoPeers, begin: flap, shows: []alarm.Kind{alarm.Flapping}, dies: true, lasts: true},
	{name: "full disk", at: anywhere, begin: fillDisk, shows: []alarm.Kind{alarm.Disk}},
	{name: "certificate expires", at: anywhere, begin: certifyFor(soonTTL), shows: ofCertificate},
	{name: "certificate lacks the address", at: anywhere, begin: certifyOtherHost, shows: badFiles},
	{name: "certificate files unusable", at: isNotAsked, begin: spoilKey, shows: badFiles},
	{name: "caller's certificate expires", at: func(p *process) bool { return !isNotAsked(p) }, begin: callWithOldCertificate, shows: ofCertificate, place: func(*process) string { return "operator prometheus" }},
	{name: "broken template", at: isEdge, begin: breakTemplate, shows: []alarm.Kind{alarm.Template}},
	{name: "kill switch", at: func(p *process) bool { return !isEdge(p) }, begin: setSwitch, shows: []alarm.Kind{alarm.Switches}},

	{name: "certificate expired", at: isNotAsked, begin: expire, cause: alarm.CertificateExpired, shows: ofCertificate, silences: true, dies: true},
	{name: "UDP dropped", at: gossips, begin: dropUDP, cause: alarm.NodeIsolated, shows: []alarm.Kind{alarm.Alone}, silences: true, dies: true},
	{name: "TCP port dropped", at: isDialed, begin: dropTCP, shows: []alarm.Kind{alarm.NodeUnreachable}, silences: true},
	{name: "cut from global", at: isNode, wide: wholeCluster, begin: cutFromGlobal, shows: []alarm.Kind{alarm.RegionUnreported}, place: (*process).cluster, silences: true},
	{name: "cut from the router", at: isNode, wide: wholeCluster, begin: cutFromRouter, cause: alarm.RegionCutOff, shows: []alarm.Kind{alarm.RegionSilent}, place: (*process).cluster, silences: true},
	{name: "goodbye", at: isShortLived, begin: stop, silences: true},
	{name: "clean stop", at: func(p *process) bool { return isNotAsked(p) && !isShortLived(p) }, begin: stop, shows: silent, silences: true},
	{name: "misspelt key", at: func(p *process) bool { return isNotAsked(p) && !isShortLived(p) }, begin: misspell, shows: silent, silences: true},
	{name: "kill", at: isNotAsked, begin: kill, shows: silent, silences: true, dies: true},
	{name: "SIGSTOP", at: isNotAsked, begin: suspend, shows: silent, silences: true, dies: true},
	{name: "both peers down", at: hasTwoPeers, wide: func(p *process) []*process { return p.f.peersOf(p) }, begin: killPeers, cause: alarm.NodesDown, shows: silent, silences: true, dies: true},
	{name: "region down", at: isNode, wide: wholeCluster, begin: killCluster, cause: alarm.RegionDown, shows: []alarm.Kind{alarm.RegionSilent}, place: (*process).cluster, silences: true, dies: true},
	{name: "all globals down", at: isGlobal, wide: wholeCluster, begin: killCluster, shows: []alarm.Kind{alarm.GlobalSilent}, silences: true, dies: true},
}

func kill(p *process) func()        { return killAll([]*process{p}) }
func killPeers(p *process) func()   { return killAll(p.f.peersOf(p)) }
func killCluster(p *process) func() { return killAll(wholeCluster(p)) }

func killAll(all []*process) func() {
	each(all, (*process).Kill)
	return func() { each(all, (*process).start) }
}

func stop(p *process) func() {
	p.stop()
	return p.start
}

func misspell(p *process) func() {
	p.stop()
	p.startWith("locallity = \"east\"\n" + p.config)
	if p.Wait(harness.Patience) == 0 {
		p.f.t.Fatalf("%v exits with 0 for an unknown key", p)
	}
	return p.start
}

func suspend(p *process) func() {
	p.signal(syscall.SIGSTOP)
	return func() { p.signal(syscall.SIGCONT) }
}

func crashLoop(p *process) func() {
	for range alarm.MaxCrashes {
		p.Kill()
		started := time.Now()
		p.start()
		p.awaitRunning(started)
	}
	return func() {}
}

// flap cuts a node off until a peer has counted its death, again and again. The state "dead" is not
// enough, because a peer does not count a very short death.
func flap(p *process) func() {
	peer := p.f.peersOf(p)[0]
	for range alarm.MaxDeaths {
		before := peer.deathsOf(p)
		end := dropUDP(p)
		p.f.eventually(fmt.Sprintf("%v counts a death of %v", peer, p), func() error {
			if peer.deathsOf(p) <= before {
				return fmt.Errorf("the count is still %d", before)
			}
			return nil
		})
		end()
		p.f.awaitWith(fmt.Sprintf("%v is alive", p), []string{"--socket", peer.path("socket")}, func(s status) error { return s.hasMember(p, alarm.Alive) })
	}
	return func() {}
}

// deathsOf returns how many deaths of a peer the region node p has counted.
func (p *process) deathsOf(peer *process) uint32 {
	conn, err := grpc.NewClient("unix:"+p.path("socket"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Check(p.f.t, err)
	defer conn.Close()
	s, err := regionv1.NewRegionServiceClient(conn).Status(p.f.t.Context(), &regionv1.StatusRequest{})
	harness.Check(p.f.t, err)
	return s.GetFacts().GetGossip().GetDeaths()[peer.id.Name]
}

func dropUDP(p *process) func() { return p.f.drop("to " + p.ip + " ipproto udp") }

func dropTCP(p *process) func() {
	return p.f.cut(slices.DeleteFunc(slices.Clone(p.f.processes), func(o *process) bool { return o == p }), []*process{p})
}

func cutFromRouter(p *process) func() { return p.f.cut([]*process{p.f.router}, wholeCluster(p)) }
func cutFromGlobal(p *process) func() { return p.f.cut(wholeCluster(p), p.f.in(alarm.RoleGlobal)) }

func fillDisk(p *process) func() {
	free, err := p.disk.Fill()
	harness.Check(p.f.t, err)
	return func() { harness.Check(p.f.t, free()) }
}

func slowFsync(p *process) func() {
	p.syncs.set(alarm.MaxFsync + time.Second/2)
	return func() { p.syncs.set(0) }
}

// soonTTL makes a certificate an alarm, and outlasts the test.
const soonTTL = 24 * time.Hour

func (p *process) renew() { p.certify(longTTL, p.ip) }

func certifyFor(ttl time.Duration) func(*process) func() {
	return func(p *process) func() {
		p.certify(ttl, p.ip)
		return p.renew
	}
}

// expire gives a process a certificate that expires soon after the process has loaded it. It would
// load none that has expired, so a process that was too slow gets another one.
func expire(p *process) func() {
	for ttl, loaded := 8*time.Second, false; !loaded; ttl *= 2 {
		p.certify(ttl, p.ip)
		ends := time.Now().Add(ttl)
		p.f.await(p.String()+" has a certificate that expires", p.f.router, func(s status) error {
			if loaded = s.names(p.String(), ofCertificate); !loaded && time.Now().Before(ends) {
				return errors.New("want an alarm with its certificate")
			}
			return nil
		})
	}
	if isNotAsked(p) {
		p.f.await("it has expired", p.f.router, has(p.String(), alarm.CertificateExpired))
	}
	return p.renew
}

func certifyOtherHost(p *process) func() {
	p.certify(longTTL, "192.0.2.1")
	return p.renew
}

func spoilKey(p *process) func() {
	p.write("tls.key", "not a key\n")
	return p.renew
}

func callWithOldCertificate(p *process) func() {
	call := func(ttl time.Duration) {
		files := p.f.issue(identity.ID{Role: identity.Operator, Name: "prometheus"}, filepath.Join(p.f.dir, "prometheus"), ttl, hub)
		p.f.scraper = &files
	}
	call(soonTTL)
	return func() { call(longTTL) }
}

func breakTemplate(p *process) func() {
	p.write("template", "{{ end }}\n")
	return func() { p.write("template", goodTemplate) }
}

func setSwitch(p *process) func() {
	p.write("control.toml", "deny_node = [\"stranger\"]\n")
	return func() { harness.Check(p.f.t, os.Remove(p.path("control.toml"))) }
}
