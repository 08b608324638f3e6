package trial_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// proxy is a process with trials. A row's data is its content, and a stand-in has the previous one.
type proxy struct {
	*trial.Trials
	t               *testing.T
	now             time.Time
	source          map[trial.Row]trial.Version // what its region has
	served          map[trial.Row]trial.Version
	journal         []byte
	deaths          int
	isHealthyAtHome bool
}

func (p *proxy) Served(row trial.Row) trial.Version   { return p.served[row] }
func (p *proxy) Serve(row trial.Row, v trial.Version) { p.served[row] = v }
func (*proxy) StandIn(previous, _ string) string      { return cmp.Or(previous, "idle") }
func (p *proxy) Uses(trial.Topic) bool                { return !p.isHealthyAtHome }

func newProxy(t *testing.T) *proxy {
	p := &proxy{t: t, now: time.Unix(1e9, 0), source: map[trial.Row]trial.Version{}, served: map[trial.Row]trial.Version{}}
	p.start()
	p.run(time.Second, passes)
	return p
}

// start begins a process. Its last-good file has the rows that the last one served.
func (p *proxy) start() {
	p.Trials = trial.New(trial.Config{Catalog: p, Checks: true, Random: func(d time.Duration) time.Duration { return d - 1 }})
	for row, v := range p.served {
		p.served[row] = trial.Version{Data: v.Data}
	}
	p.Load(p.journal, p.now)
	for row, v := range p.source {
		p.served[row] = p.Offer(row, v, p.now)
	}
	p.writeJournal()
}

func (p *proxy) writeJournal() {
	data, replace := p.TakeJournal()
	if replace {
		p.journal = nil
	}
	p.journal = append(p.journal, data...)
}

func rowOf(app string) trial.Row {
	return trial.Row{Topic: trial.Topic{Region: "iad", App: app}, Key: follow.Key{Worker: "w1", ID: "m1"}}
}

func (p *proxy) publish(app, data string) {
	v := trial.Version{Data: data, Digest: content.DigestOf(&regionv1.Machine{Image: data, Routable: true})}
	p.source[rowOf(app)] = v
	p.served[rowOf(app)] = p.Offer(rowOf(app), v, p.now)
	p.writeJournal()
}

func (p *proxy) has(data string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.served)), func(v trial.Version) bool { return v.Data == data })
}

// A check returns its result, or nil while it hangs.
type check func(*proxy) *trial.Result

func passes(*proxy) *trial.Result { return &trial.Result{} }

func hangs(p *proxy) *trial.Result {
	if p.has("bad") {
		return nil
	}
	return passes(p)
}

func crashes(p *proxy) *trial.Result {
	if p.has("bad") {
		p.deaths++
		p.start()
		return nil
	}
	return passes(p)
}

func fails(p *proxy) *trial.Result {
	if p.has("bad") {
		return &trial.Result{Failure: "bad"}
	}
	return passes(p)
}

// run lets time pass. A process whose check hangs in a trial exits, and starts again.
func (p *proxy) run(d time.Duration, c check) {
	for end := p.now.Add(d); p.now.Before(end); p.now = p.now.Add(50 * time.Millisecond) {
		hung := p.Tick(p.now)
		p.writeJournal()
		if hung {
			p.deaths++
			p.start()
		}
		if _, due := p.Begin(p.now); due {
			if result := c(p); result != nil {
				p.Finish(*result, p.now)
			}
		}
		p.writeJournal()
	}
}

func (p *proxy) want(when, app, data string) {
	p.t.Helper()
	if got := p.served[rowOf(app)].Data; got != data {
		p.t.Fatalf("%s: %s has %q, want %q", when, app, got, data)
	}
}

// ask returns a router's stream with a question about an app's present row.
func (p *proxy) ask(app string) *trial.Asker {
	a, _ := p.NewAsker(func(app string) bool { return app != "private" })
	rows := []*routerv1.RowVersion{{Worker: "w1", Id: "m1", Digest: uint32(p.source[rowOf(app)].Digest)}}
	a.Step(&routerv1.WatchResponse{App: app, Region: "iad", Event: &routerv1.WatchResponse_Trial{Trial: &routerv1.Trial{Rows: rows}}})
	return a
}

func answerOf(a *trial.Asker) string {
	for _, req := range a.Take() {
		switch answer := req.GetTrialAnswer(); {
		case len(answer.GetSurvived()) > 0:
			return "survived"
		case answer.GetUntested():
			return "untested"
		}
	}
	return "none"
}

func TestARowHasSurvivedASecondAfterItsFirstCheck(t *testing.T) {
	p := newProxy(t)
	p.publish("web", "v1")
	router := p.ask("web")
	p.run(patience.Survival, passes)
	if got := answerOf(router); got != "none" {
		t.Fatalf("before the second is over, the answer is %s", got)
	}
	p.run(100*time.Millisecond, passes)
	if got, later := answerOf(router), answerOf(p.ask("web")); got != "survived" || later != "survived" {
		t.Errorf("the answer is %s, and for a router that asks later %s", got, later)
	}
}

func TestARowThatTheProxyDoesNotLoadIsUntested(t *testing.T) {
	p := newProxy(t)
	p.publish("web", "v1")
	p.publish("private", "v1")
	p.run(time.Minute, func(*proxy) *trial.Result { return &trial.Result{Untested: []string{"web"}} })
	if web, private := answerOf(p.ask("web")), answerOf(p.ask("private")); web != "untested" || private != "untested" {
		t.Errorf("the answers are %s and %s", web, private)
	}
}

func TestABadRowKillsAProxyTwiceAndTakesNoOtherAppWithIt(t *testing.T) {
	for name, c := range map[string]check{"crash": crashes, "hang": hangs} {
		t.Run(name, func(t *testing.T) {
			p := newProxy(t)
			p.publish("shop", "v1")
			p.run(2*time.Second, c)
			others := []string{"api", "web"}
			for i := range 20 {
				others = append(others, fmt.Sprint("job", i), fmt.Sprint("site", i))
			}
			p.publish("shop", "bad")
			for _, app := range others {
				p.publish(app, "v1")
			}
			p.run(time.Hour, c)
			if p.deaths != 2 || answerOf(p.ask("shop")) != "none" {
				t.Fatalf("it has died %d times, or vouches for the row", p.deaths)
			}
			for _, app := range append(others, "shop") {
				p.want("in the end", app, "v1")
			}
			p.publish("shop", "v2")
			p.want("after a change", "shop", "v2")
		})
	}
}

func TestGoodRowsDoNotShareASecondDeathIfTheSourceIsSlow(t *testing.T) {
	p := newProxy(t)
	rows := map[string]string{"api": "v1", "shop": "bad", "web": "v2"}
	for app, data := range rows {
		p.publish(app, data)
	}
	clear(p.source)
	clear(p.served)
	p.start()
	p.run(2*patience.Retry, crashes)
	for app, data := range rows {
		p.publish(app, data)
	}
	p.run(time.Minute, crashes)
	p.want("in the end", "api", "v1")
	p.want("in the end", "web", "v2")
	if p.deaths != 1 {
		t.Errorf("it has died %d times more, want once", p.deaths)
	}
}

func TestRowsThatNeverComeAgainGiveABadRowNoFurtherLife(t *testing.T) {
	p := newProxy(t)
	for i := range 30 {
		p.publish(fmt.Sprint("job", i), "v1")
	}
	clear(p.source)
	clear(p.served)
	p.publish("api", "bad")
	p.start()
	for loadedFor := time.Duration(0); p.now.Before(time.Unix(1e9+600, 0)); p.run(100*time.Millisecond, passes) {
		if p.has("bad") {
			loadedFor += 100 * time.Millisecond
		}
		if loadedFor == 800*time.Millisecond {
			loadedFor = 0
			crashes(p)
		}
	}
	if p.deaths != 1 {
		t.Errorf("it has died %d times more, want once", p.deaths)
	}
}

func TestADeathByChanceCostsTenSecondsAtMost(t *testing.T) {
	p := newProxy(t)
	p.publish("web", "v1")
	p.start()
	p.want("after the death", "web", "idle")
	p.run(patience.Retry+100*time.Millisecond, passes)
	p.want("after the retry", "web", "v1")
}

func TestAnOrderlyStopIsNoDeathButTheTrialGoesOn(t *testing.T) {
	p := newProxy(t)
	p.publish("web", "v1")
	p.Stop()
	p.writeJournal()
	p.start()
	p.want("after the restart", "web", "v1")
	if got := answerOf(p.ask("web")); got != "none" {
		t.Errorf("before a check, the answer is %s", got)
	}
}

func TestARowThatAProxyStartsWithStaysOnTrialWithoutASource(t *testing.T) {
	p := newProxy(t)
	p.publish("web", "bad")
	p.Stop()
	p.writeJournal()
	clear(p.source)
	p.start()
	p.run(time.Minute, crashes)
	if p.deaths != 1 {
		t.Errorf("it has died %d times", p.deaths)
	}
}

func TestARowThatNoPoolHasIsTriedAtTheFirstSpill(t *testing.T) {
	p := newProxy(t)
	p.isHealthyAtHome = true
	p.publish("web", "bad")
	p.run(time.Minute, passes)
	if got := answerOf(p.ask("web")); got != "untested" {
		t.Fatalf("the answer is %s", got)
	}
	p.isHealthyAtHome = false
	p.PoolChanged("web", p.now)
	p.run(time.Minute, crashes)
	if p.deaths != 2 {
		t.Errorf("it has died %d times", p.deaths)
	}
}

func TestAProxyDoesNotWaitForAnAppThatItsCatalogHides(t *testing.T) {
	p := newProxy(t)
	p.isHealthyAtHome = true
	p.publish("web", "v1")
	router := p.ask("web")
	p.run(time.Minute, func(*proxy) *trial.Result { return &trial.Result{Refused: []trial.Topic{{App: "web"}}} })
	if got := answerOf(router); got != "untested" {
		t.Errorf("its answer is %s", got)
	}
}

func TestAReleaseTriesAWithheldRowAgain(t *testing.T) {
	p := newProxy(t)
	p.publish("web", "bad")
	p.run(time.Minute, crashes)
	a, state := p.NewAsker(nil)
	if len(state.GetWithheld()) != 1 {
		t.Fatalf("it reports %v", state)
	}
	a.Step(&routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Release{Release: &routerv1.Release{Worker: "w1", Id: "m1"}}})
	p.want("after the release", "web", "bad")
}

func TestAFailedCheckWithholdsOnlyWhileTheRowIsItsCause(t *testing.T) {
	p := newProxy(t)
	p.publish("web", "bad")
	p.run(100*time.Millisecond, fails)
	p.want("after the check", "web", "idle")
	p.run(time.Hour, fails)
	p.run(5*time.Minute, passes)
	p.want("once the proxy takes the row", "web", "bad")

	p.publish("api", "v1")
	p.run(200*time.Millisecond, func(*proxy) *trial.Result { return &trial.Result{Failure: "the proxy is down"} })
	p.want("if the proxy fails without the row too", "api", "v1")
}

func TestACheckThatFailsByChanceWithholdsNothing(t *testing.T) {
	p := newProxy(t)
	checks := 0
	everyThird := func(p *proxy) *trial.Result {
		if checks++; checks%3 == 0 {
			return &trial.Result{Failure: "by chance"}
		}
		return passes(p)
	}
	for i := range 30 {
		data := fmt.Sprint("v", i)
		p.publish("web", data)
		for range 50 {
			p.run(50*time.Millisecond, everyThird)
			p.want("after a failure", "web", data)
		}
		if p.Has(rowOf("web")) {
			t.Fatalf("%s is still on trial", data)
		}
	}
}

func TestRowsWaitForAProxyWithoutRisk(t *testing.T) {
	p := newProxy(t)
	p.SetChecking(false)
	p.publish("web", "v1")
	p.run(time.Minute, passes)
	if got := answerOf(p.ask("web")); got != "none" {
		t.Fatalf("without a proxy, the answer is %s", got)
	}
	p.start()
	p.want("after the death of the catalog's process", "web", "v1")
}

func TestAHangOutsideATrialEndsNoProcess(t *testing.T) {
	p := newProxy(t)
	hang := func(*proxy) *trial.Result { return nil }
	p.run(15*time.Second, hang)
	p.publish("web", "v1")
	p.run(time.Minute, hang)
	if p.deaths != 0 {
		t.Error("it has exited for a row that came after its check began to hang")
	}
}

func FuzzLoad(f *testing.F) {
	f.Add([]byte("firebreak trials 1\n\x03iad\x03web\x02w1\x02m1\x02\x03\x00\x00\x02v1"))
	f.Fuzz(func(t *testing.T, data []byte) {
		p := newProxy(t)
		p.journal = data
		p.start()
		p.publish("web", "new")
		p.run(patience.Retry+time.Second, passes)
		written := p.journal
		p.Stop()
		if p.writeJournal(); !bytes.HasPrefix(written, []byte("firebreak trials 1\n")) {
			t.Errorf("the journal is %q", written)
		}
	})
}

func TestARowThatEndsWhileTheProxyIsDownIsForgottenButNotItsDeaths(t *testing.T) {
	p := newProxy(t)
	p.publish("web", "bad")
	p.run(time.Minute, crashes)
	clear(p.source)
	clear(p.served)
	p.start()
	p.run(time.Minute, crashes)
	if since := p.WithheldSince(); len(since) > 0 {
		t.Errorf("the proxy withholds %v", since)
	}
	p.start()
	p.publish("web", "bad")
	p.want("when the row comes after all", "web", "idle")
}
