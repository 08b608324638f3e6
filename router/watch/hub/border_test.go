package hub_test

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

var works = &routerv1.CheckState{Checks: true}

// peer is a client that keeps the machines which it gets. It answers trials only when a test says so.
type peer struct {
	*hub.Client
	rows     map[string]*regionv1.Machine
	trials   []*routerv1.WatchResponse // not answered yet
	released []string
	status   *routerv1.RegionStatus // of web
}

// peer connects a proxy that watches web. check may be nil.
func (r *router) peer(name, home string, check *routerv1.CheckState) *peer {
	p := &peer{Client: r.join(name, &routerv1.WatchHello{Home: home, Check: check}, "web")}
	p.read()
	return p
}

func (p *peer) read() {
	if p.rows == nil {
		p.rows = map[string]*regionv1.Machine{}
	}
	for more := true; more; {
		var messages []*routerv1.WatchResponse
		messages, more = responses(p.Client)
		for _, m := range messages {
			switch {
			case m.GetMachine() != nil:
				p.rows[m.GetMachine().GetId()] = m.GetMachine()
			case m.GetGone() != nil:
				delete(p.rows, m.GetGone().GetId())
			case m.GetTrial() != nil:
				p.trials = append(p.trials, m)
			case m.GetRelease() != nil:
				p.released = append(p.released, m.GetRelease().GetId())
			case m.GetStatus() != nil && m.GetApp() == "web":
				p.status = m.GetStatus()
			}
		}
	}
}

// machines lists what the peer has now. A machine with an image is written as id:image, and "~" marks a stopped one.
func (p *peer) machines() string {
	p.read()
	var out []string
	for id, m := range p.rows {
		text := strings.TrimSuffix(id+":"+m.GetImage(), ":")
		if m.GetState() == regionv1.MachineState_MACHINE_STATE_STOPPING {
			text += "~"
		}
		out = append(out, text)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func answer(a *routerv1.TrialAnswer) *routerv1.WatchRequest {
	return &routerv1.WatchRequest{Part: &routerv1.WatchRequest_TrialAnswer{TrialAnswer: a}}
}

func survival(trial *routerv1.WatchResponse) *routerv1.WatchRequest {
	return answer(&routerv1.TrialAnswer{Region: trial.GetRegion(), App: trial.GetApp(), Survived: trial.GetTrial().GetRows()})
}

func (r *router) send(p *peer, req *routerv1.WatchRequest) {
	if err := p.Handle(req); err != nil {
		r.t.Fatal(err)
	}
}

// survive answers all questions that a peer has got.
func (r *router) survive(p *peer) {
	p.read()
	for _, trial := range takeFirst(&p.trials, len(p.trials)) {
		r.send(p, survival(trial))
	}
}

func (r *router) setCheck(p *peer, state *routerv1.CheckState) {
	r.send(p, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Check{Check: state}})
}

func (r *router) wait(d time.Duration) {
	for range d / time.Second {
		r.now = r.now.Add(time.Second)
		r.status(ready)
		r.Tick()
	}
}

func (r *router) end(id string) {
	gone := &regionv1.MachineGone{Worker: "w1", Id: id, Ended: true}
	r.receive(&regionv1.WatchResponse{Interest: r.interest, Event: &regionv1.WatchResponse_Gone{Gone: gone}})
}

func (r *router) want(p *peer, machines string) {
	r.t.Helper()
	if got := p.machines(); got != machines {
		r.t.Fatalf("the proxy has %q, want %q", got, machines)
	}
}

// wantHolds checks the ids of the held rows. "!" marks a denied one.
func (r *router) wantHolds(want ...string) {
	r.t.Helper()
	var got []string
	for _, h := range r.Holds() {
		got = append(got, string(h.ID)+map[bool]string{true: "!"}[h.Denied])
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("the holds are %q, want %q", got, want)
	}
}

// restart returns the next run of a router, which reads its files.
func (r *router) restart() *router {
	var machines watch.Saved
	r.feed.Read(func(core *watch.Region) { machines = core.Save() })
	file, err := json.Marshal(r.Save())
	if err != nil {
		r.t.Fatal(err)
	}
	return startRouter(r.t, readHolds(r.t, string(file)), machines)
}

func readHolds(t *testing.T, file string) (holds []gate.Saved) {
	if err := json.Unmarshal([]byte(file), &holds); err != nil {
		t.Fatal(err)
	}
	return holds
}

func running(id, image string) *regionv1.Machine {
	m := reachable()
	m.Id = id
	m.Image = image
	return m
}

func asleep(id, image string) *regionv1.Machine {
	m := running(id, image)
	m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	m.Routable = false
	m.Metadata = `{"firebreak":{"asleep":true}}`
	return m
}

func key(id fleet.MachineID) follow.Key { return follow.Key{Worker: "w1", ID: id} }

// border returns a router at which machines have passed, with a checking proxy at home and one abroad.
func border(t *testing.T, machines ...*regionv1.Machine) (r *router, home, foreign *peer) {
	r = newRouter(t)
	home = r.peer("home", "iad", works)
	foreign = r.peer("foreign", "ams", works)
	r.connect(machines...)
	r.survive(home)
	return r, home, foreign
}

func TestARowGoesAbroadOnceAProxyOfItsHomeHasSurvivedIt(t *testing.T) {
	r, home, foreign := border(t, running("a", "v1"))
	r.publish(running("a", "v2"), running("b", ""))
	r.want(home, "a:v2 b")
	r.want(foreign, "a:v1")
	r.survive(home)
	r.want(foreign, "a:v2 b")
	if len(foreign.trials) > 0 {
		t.Errorf("the foreign proxy was asked: %v", foreign.trials)
	}
}

func TestAProxyThatFollowsAnotherRouterAnswersForItsHome(t *testing.T) {
	r := newRouter(t)
	home := &peer{Client: r.join("home", &routerv1.WatchHello{Home: "iad", Check: works, OnlyTrials: true})}
	foreign := r.peer("foreign", "ams", nil)
	r.connect(running("a", ""))
	r.want(foreign, "")
	r.survive(home)
	r.want(foreign, "a")
	r.want(home, "")
}

func TestAWakeNeedsNoTrial(t *testing.T) {
	r, home, foreign := border(t, running("a", ""))
	r.publish(asleep("a", ""))
	r.want(foreign, "a~")
	r.publish(running("a", ""))
	r.want(foreign, "a")
	if home.read(); len(home.trials) > 0 {
		t.Errorf("the home was asked: %v", home.trials)
	}
}

func TestADeniedAppKeepsOnlyItsNewContentAtHome(t *testing.T) {
	r, home, foreign := border(t, running("changes", "v1"), running("ends", ""), running("sleeps", ""))
	r.switches.DeniedApps = []string{"web"}
	r.publish(running("changes", "v2"), running("new", ""), asleep("sleeps", ""))
	r.end("ends")
	r.survive(home)
	r.want(home, "changes:v2 new sleeps~")
	r.want(foreign, "changes:v1 sleeps~")
	r.wantHolds("changes!", "new!")

	r.switches.DeniedApps = nil
	r.wait(time.Second)
	r.want(foreign, "changes:v1 sleeps~")
	r.survive(home)
	r.want(foreign, "changes:v2 new sleeps~")
}

func TestAHoldIsAStalePartUntilItsRelease(t *testing.T) {
	r, home, foreign := border(t, running("a", ""))
	r.publish(running("bad", ""))
	r.wait(patience.Hold - time.Second)
	r.wantHolds()
	r.wait(time.Second)
	r.wantHolds("bad")
	r.want(foreign, "a")
	if st := foreign.status; st.GetCoverage().GetState() != unready || !st.GetWaits() || st.GetHeld() != 1 {
		t.Errorf("during the hold: %v", st)
	}

	if len(r.Release("iad", key("other")))+len(r.Release("ams", key("bad"))) > 0 || len(r.Release("iad", key("bad"))) != 1 {
		t.Error("a release must name the row")
	}
	r.want(foreign, "a bad")
	r.wantHolds()
	if home.read(); !slices.Equal(home.released, []string{"bad"}) || foreign.status.GetCoverage().GetState() != ready {
		t.Errorf("the home tries %q again; abroad the status is %v", home.released, foreign.status)
	}
}

func TestADenialLastsOverARestartUntilTheContentChanges(t *testing.T) {
	r, home, foreign := border(t, running("a", "v1"))
	r.publish(running("a", "bad"))
	r.wait(patience.Hold)
	r.Deny("iad", key("a"))
	r.publish(running("b", ""))
	r.survive(home)
	r.want(foreign, "a:v1 b")

	r = r.restart()
	home = r.peer("home", "iad", works)
	foreign = r.peer("foreign", "ams", works)
	r.connect(running("a", "bad"), running("b", ""))
	r.wait(2 * patience.Return)
	r.survive(home)
	r.want(foreign, "a:v1 b")
	r.publish(asleep("a", "bad"))
	r.want(foreign, "a:v1~ b")
	r.wantHolds("a!")

	r.publish(running("a", "fixed"))
	r.survive(home)
	r.want(foreign, "a:fixed b")
	r.wantHolds()
}

func TestARestartedRouterWaitsForTheProxiesOfTheHome(t *testing.T) {
	r, _, _ := border(t, running("a", ""))
	r = r.restart()
	foreign := r.peer("foreign", "ams", works)
	r.connect(running("a", ""), running("bad", ""))
	r.wait(patience.Return - time.Second)
	r.survive(foreign)
	r.want(foreign, "a")
	r.wantHolds("bad")
	r.survive(r.peer("home", "iad", works))
	r.want(foreign, "a bad")
}

func TestAForeignProxyThatHasDiedStaysTheOnlyOneOverARestart(t *testing.T) {
	r := newRouter(t)
	first := r.peer("first", "ams", works)
	r.peer("second", "ams", works)
	r.connect(running("bad", ""))
	r.want(first, "bad")
	first.Close()

	r = r.restart()
	second := r.peer("second", "ams", works)
	r.connect(running("bad", ""))
	r.wait(patience.Return - time.Second)
	r.survive(second)
	r.want(second, "")
	first = r.peer("first", "ams", works)
	r.want(first, "bad")
	r.survive(first)
	r.want(second, "bad")
}

// A stored file may have further fields, and digests of another kind.
func TestAStoredHoldAndDenialKeepTheirRowsAtHome(t *testing.T) {
	const file = `[{"region":"iad","app":"web",
		"hold":{"suspects":[{"worker":"w1","id":"held","digest":"17"}],"proxies":["p1","p2"],"since_unix_ms":1700000000000,"tries":2,"failed":2,"at_home":true},
		"denied":[{"worker":"w1","id":"denied","digest":"18446744073709551615","proxies":["p1"],"since_unix_ms":1700000000000}]}]`
	r := startRouter(t, readHolds(t, file), watch.Saved{}).restart() // that run has seen no row
	foreign := r.peer("foreign", "ams", works)
	r.connect(running("denied", "bad"), running("held", ""))
	r.wait(2 * patience.Return)
	r.survive(foreign)
	r.want(foreign, "")
	r.wantHolds("denied!", "held")

	home := r.peer("home", "iad", works)
	r.survive(home)
	r.want(foreign, "held")
	r.publish(running("denied", "fixed"))
	r.survive(home)
	r.want(foreign, "denied:fixed held")
}

func TestOnlyTheAskedProxyPassesOnlyTheAskedContent(t *testing.T) {
	r, home, foreign := border(t)
	r.publish(running("a", "v1"))
	home.read()
	outdated := home.trials[0]
	r.publish(running("a", "v2"))
	home.read()
	current := home.trials[1]
	rows := current.GetTrial().GetRows()

	r.send(home, survival(outdated))
	r.send(foreign, survival(current))
	r.send(r.peer("no check", "iad", nil), survival(current))
	for _, a := range []*routerv1.TrialAnswer{
		nil,
		{Region: "no name", App: "web", Survived: rows},
		{Region: "iad", App: "other", Survived: rows, Untested: true},
		{Region: "iad", App: "web", Survived: []*routerv1.RowVersion{nil, {Worker: "w1", Id: "a"}, {Worker: "w1", Id: "none", Digest: rows[0].GetDigest()}}},
	} {
		r.send(home, answer(a))
	}
	r.want(foreign, "")
	r.send(home, survival(current))
	r.want(foreign, "a:v2")
}

func TestWhatAProxySaysOfItselfIsBounded(t *testing.T) {
	r, home, _ := border(t)
	state := &routerv1.CheckState{Checks: true, Failure: "\x1b" + strings.Repeat("x", 100_000), Withheld: []*routerv1.WithheldRow{
		nil, {Region: "iad", App: "no name", Worker: "w1", Id: "m"}, {Region: "iad", App: "web", Id: "m"}, {Region: "nowhere", App: "web", Worker: "w1", Id: "m"},
	}}
	for i, id := range names("m", 5000) {
		state.Withheld = append(state.Withheld, &routerv1.WithheldRow{Region: "iad", App: "web", Worker: "w1", Id: id, AgeMs: []int64{-1, math.MaxInt64}[i%2]})
	}
	r.setCheck(home, state)
	holds := r.Holds()
	if len(holds) != 1000-4 || slices.ContainsFunc(holds, func(h gate.Hold) bool { return h.Since > r.now.Mono }) {
		t.Errorf("%d holds, want the valid ones of the first 1,000 rows, and none in the future", len(holds))
	}
	kept := r.Proxies()[1].State
	if proto.Size(kept) > 300 || strings.Contains(kept.GetFailure(), "\x1b") {
		t.Errorf("the router keeps %.400v", kept)
	}

	r.setCheck(home, nil)
	r.wantHolds()
	r.setCheck(r.peer("no check", "iad", nil), state)
	r.wantHolds()
}
