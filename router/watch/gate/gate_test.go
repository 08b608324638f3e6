package gate_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// The watchers. All watch the app web in the region iad.
const (
	home1 gate.Watcher = iota + 1
	home2
	abroad1
	abroad2
	bystander // it has no check
)

var (
	homes = map[gate.Watcher]fleet.Region{home1: "iad", home2: "iad", abroad1: "fra", abroad2: "syd"}
	key   = follow.Key{Worker: "w1", ID: "m1"}
)

// border is a gate with one row.
type border struct {
	*gate.Gate
	t       *testing.T
	now     time.Duration
	denied  []string
	version gate.Version
}

func (*border) Of(fleet.App) []gate.Watcher {
	return []gate.Watcher{home1, home2, abroad1, abroad2, bystander}
}
func (*border) Resend(fleet.App, follow.Key, ...gate.Watcher)  {}
func (*border) Pass(fleet.App, follow.Key, gate.Watcher, bool) {}
func (*border) StatusChanged(fleet.App)                        {}
func (*border) Wake(gate.Watcher)                              {}

func newBorder(t *testing.T, proxies ...gate.Watcher) *border {
	b := &border{t: t}
	b.Gate = gate.New("iad", b)
	for _, w := range proxies {
		b.connect(w)
	}
	return b
}

func (b *border) connect(w gate.Watcher, withheld ...gate.Withheld) {
	b.SetProxy(w, gate.Proxy{Name: fmt.Sprint("proxy", w), Home: homes[w], Works: true, Withheld: withheld})
	b.Settle()
}

func (b *border) crash(w gate.Watcher) {
	b.RemoveProxy(w, false)
	b.Settle()
}

// restart replaces the gate with that of the router's next run.
func (b *border) restart(proxies ...gate.Watcher) {
	saved := b.Save()
	*b = border{Gate: gate.New("iad", b), t: b.t}
	for _, s := range saved {
		b.Restore(s)
	}
	for _, w := range proxies {
		b.connect(w)
	}
}

func (b *border) wait(d time.Duration) {
	b.now += d
	b.Advance(b.now, false, b.denied)
	b.Tick()
	b.Settle()
}

func (b *border) publish(image string, suspect bool) {
	m := &regionv1.Machine{Worker: "w1", Id: "m1", Routable: true, Suspect: suspect, Image: image}
	before := b.version
	b.version.Machine, _ = packed.Pack(m)
	b.version.Digest, _ = b.Change("web", key, before, gate.Version{Machine: b.version.Machine, Digest: content.DigestOf(m)}, false)
	b.Settle()
}

// answer lets a proxy answer all its questions.
func (b *border) answer(w gate.Watcher, untested bool) {
	for _, q := range b.TakeQuestions(w) {
		if untested {
			q.Rows = nil
		}
		b.Answer(w, q.App, q.Rows, untested)
	}
	b.Settle()
}

func (b *border) shown(w gate.Watcher) *regionv1.Machine {
	m, _ := b.Shown(w, "web", key, b.version.Machine)
	return m.Unpack()
}

// wantAt checks which foreign watchers get an image.
func (b *border) wantAt(when, image string, want ...gate.Watcher) {
	b.t.Helper()
	got := slices.DeleteFunc([]gate.Watcher{abroad1, abroad2, bystander}, func(w gate.Watcher) bool { return b.shown(w).GetImage() != image })
	if !slices.Equal(got, want) {
		b.t.Fatalf("%s: the watchers %v get %s, want %v", when, got, image, want)
	}
}

var everybody = []gate.Watcher{abroad1, abroad2, bystander}

func TestARowGoesAbroadWithTheFirstSurvivalAtHome(t *testing.T) {
	b := newBorder(t, home1, home2, abroad1)
	b.publish("v1", false)
	b.wait(time.Hour)
	b.wantAt("without a survival", "v1")
	b.answer(home2, false)
	b.wantAt("after one", "v1", everybody...)

	b.publish("v2", true)
	if m := b.shown(abroad1); m.GetImage() != "v1" || !m.GetSuspect() {
		t.Errorf("during the next trial, a foreign proxy gets %v: want the old content with the new state", m)
	}
}

func TestTheSurvivalOfOtherContentPassesNothing(t *testing.T) {
	b := newBorder(t, home1)
	b.publish("v1", false)
	old := b.TakeQuestions(home1)
	b.publish("v2", false)
	b.Answer(home1, "web", old[0].Rows, false)
	b.wantAt("after a late answer", "v2")
}

func TestAHomeWhoseProxiesHaveJustDiedKeepsItsRows(t *testing.T) {
	b := newBorder(t, home1, abroad1)
	b.crash(home1)
	b.wait(patience.Survival)
	b.publish("v1", false)
	b.wait(patience.Return - patience.Survival - time.Second)
	b.answer(abroad1, false)
	b.wantAt("while its proxy may return", "v1")
	b.wait(time.Second)
	b.answer(abroad1, false) // the ping
	b.wantAt("once it has no proxy", "v1", abroad1)
}

func TestARowThatHasKilledTheLastProxyAtHomeStaysThere(t *testing.T) {
	for name, kill := range map[string]func(*border){
		"the router gets the row first": func(b *border) { b.publish("bad", false); b.crash(home1) },
		"it hears of the death first":   func(b *border) { b.crash(home1); b.publish("bad", false) },
		"it restarts afterwards": func(b *border) {
			b.publish("bad", false)
			b.crash(home1)
			b.restart(abroad1)
			b.wait(patience.Survival)
			b.publish("bad", false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBorder(t, home1, abroad1)
			kill(b)
			b.wait(time.Hour)
			b.answer(abroad1, false)
			b.wantAt("while the proxy stays away", "bad")
			if holds := b.Holds(); len(holds) != 1 || !slices.Equal(holds[0].Proxies, []string{"proxy1"}) {
				t.Errorf("the holds are %v: want one that names the lost proxy", holds)
			}
			b.connect(home2)
			b.answer(home2, false)
			b.wantAt("after a survival", "bad", everybody...)
		})
	}
}

func TestAProxyThatReturnsAndDoesNotLoadTheAppHoldsNothing(t *testing.T) {
	b := newBorder(t, home1, abroad1)
	b.publish("v1", false)
	b.crash(home1)
	b.wait(time.Hour)
	b.connect(home1)
	b.answer(home1, true)
	b.answer(abroad1, false) // the ping
	b.wantAt("after its answer", "v1", abroad1)
}

func TestAProxyThatDoesNotLoadTheAppDoesNotSpeakForALostOne(t *testing.T) {
	b := newBorder(t, home1, home2, abroad1)
	b.publish("bad", false)
	b.crash(home1)
	b.answer(home2, true)
	b.wait(time.Hour)
	b.answer(abroad1, false)
	b.wantAt("while the lost proxy stays away", "bad")
}

func TestTheReturnOfALostProxyEndsTheHoldOfAnUnwatchedApp(t *testing.T) {
	b := newBorder(t, home1)
	b.publish("v1", false)
	b.crash(home1)
	b.Unwatched("web")
	b.connect(home1)
	if saved := b.Save(); slices.ContainsFunc(saved, func(s gate.Saved) bool { return s.Hold != nil }) {
		t.Errorf("the router saves %+v", saved)
	}
}

func TestARowThatTheHomeWithholdsNeverGoesToAForeignProxy(t *testing.T) {
	b := newBorder(t, home1, abroad1)
	b.connect(home1, gate.Withheld{App: "web", Key: key})
	b.publish("bad", false)
	b.crash(home1)
	b.wait(time.Hour)
	b.answer(abroad1, false)
	b.wantAt("long after the home's proxy has gone", "bad")
	if holds := b.Release(follow.Key{Worker: "w1"}); len(holds) != 1 {
		t.Errorf("released %v", holds)
	}
	b.wantAt("after a release", "bad", everybody...)
}

func TestWithoutAProxyAtHomeOneForeignProxyGoesFirst(t *testing.T) {
	b := newBorder(t, abroad1, abroad2)
	b.publish("v1", false)
	b.wantAt("at first", "v1", abroad1)
	b.crash(abroad1)
	b.wait(time.Second)
	b.answer(abroad2, false)
	b.wantAt("after its crash", "v1")
	b.connect(abroad1)
	b.wantAt("after its return", "v1", abroad1)
	b.answer(abroad1, false)
	b.wantAt("after its survival", "v1", everybody...)
}

func TestAProxyThatIsSilentGetsNoTrial(t *testing.T) {
	b := newBorder(t, abroad1, abroad2)
	b.wait(time.Minute)
	b.publish("v1", false)
	b.wantAt("before an answer to the ping", "v1")
	b.answer(abroad2, false)
	b.wantAt("after one", "v1", abroad2)
}

func TestARowPassesOnlyOnceNobodyWouldLoadIt(t *testing.T) {
	b := newBorder(t, home1, abroad1, abroad2)
	b.publish("v1", false)
	b.answer(home1, true)
	b.wantAt("if the home does not load the app", "v1", abroad1)
	b.answer(abroad1, true)
	b.wantAt("nor the first foreign proxy", "v1", abroad2)
	b.answer(abroad2, true)
	b.wantAt("nor any", "v1", everybody...)
}

func TestAFailedTrialOutlastsItsLastWatcher(t *testing.T) {
	b := newBorder(t, abroad1, abroad2)
	b.publish("bad", false)
	b.crash(abroad1)
	b.Unwatched("web")
	b.version = gate.Version{}
	b.publish("bad", false)
	b.wantAt("when another proxy asks for the app", "bad")
}

func TestADenialOutlastsSurvivalsAndARestartButNotAChange(t *testing.T) {
	b := newBorder(t, home1)
	b.publish("v1", false)
	b.wait(patience.Hold)
	asked := b.TakeQuestions(home1)
	b.Deny(key)
	b.Answer(home1, "web", asked[0].Rows, false)
	b.wantAt("after a survival", "v1")

	b.restart()
	b.publish("v1", false)
	b.connect(home1)
	b.answer(home1, false)
	b.wantAt("after a restart", "v1")
	b.publish("v2", false)
	b.answer(home1, false)
	b.wantAt("after a change", "v2", everybody...)
}

func TestTheControlFileHoldsAnAppEvenWithoutProxies(t *testing.T) {
	b := newBorder(t)
	b.denied = []string{"web"}
	b.wait(0)
	b.publish("v1", false)
	b.wantAt("while it is denied", "v1")
	b.connect(home1)
	if holds := b.Holds(); len(holds) != 1 || len(holds[0].Proxies) > 0 {
		t.Errorf("the holds are %v: want one that blames no proxy", holds)
	}
	b.RemoveProxy(home1, true)
	b.denied = nil
	b.wait(0)
	b.wantAt("afterwards", "v1", everybody...)
}

func TestOtherRowsThatComeAndGoSendABadRowToNoThirdProxy(t *testing.T) {
	b := newBorder(t, abroad1)
	b.publish("bad", false)
	for _, w := range []gate.Watcher{abroad1, abroad2} {
		b.connect(w)
		b.wantAt("in its trial", "bad", w)
		b.crash(w)
		b.wait(patience.Return)
	}
	b.connect(bystander)
	m := &regionv1.Machine{Worker: "w1", Id: "m2", Routable: true}
	other := gate.Version{Digest: content.DigestOf(m)}
	other.Machine, _ = packed.Pack(m)
	b.Change("web", follow.Key{Worker: "w1", ID: "m2"}, gate.Version{}, other, false)
	b.End("web", follow.Key{Worker: "w1", ID: "m2"})
	b.wait(0)
	b.wantAt("after another row has ended", "bad")
	b.publish("fixed", false)
	b.wantAt("after its own change", "fixed", bystander)
}
