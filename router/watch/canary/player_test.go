package canary_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// player plays the region iad and the proxies around a core, and logs what the core does. Package
// internal/lab/sim/canarysim tests whole histories.
type player struct {
	*canary.Core
	now     time.Duration
	start   time.Time // the zero of now
	proxies []*proxy
	version uint64 // of the last change

	reviewEvery time.Duration // between two forced reviews; zero for none
	log         []line
	state       string // as last logged
}

// proxy answers a ping at once unless it is mute. It answers for changes only when the script says so.
type proxy struct {
	name  string
	id    canary.Watcher
	mute  bool
	batch uint64 // that it has not answered
}

// line is one entry of the log.
type line struct {
	at   time.Duration
	kind string // batch, ping, order, verdict, event, state or list
	text string
}

func (l line) String() string { return fmt.Sprintf("%7.3fs %-7s %s", l.at.Seconds(), l.kind, l.text) }

func newPlayer() *player { return &player{Core: canary.New(), start: time.Unix(1_700_000_000, 0)} }

func (p *player) logf(kind, format string, args ...any) {
	p.log = append(p.log, line{p.now, kind, fmt.Sprintf(format, args...)})
}

// proxy returns a connected proxy, or nil.
func (p *player) proxy(name string) *proxy {
	if i := slices.IndexFunc(p.proxies, func(x *proxy) bool { return x.name == name }); i >= 0 {
		return p.proxies[i]
	}
	return nil
}

// wait lets time pass. Like a router, it calls Advance when Next says so, and once a second.
func (p *player) wait(d time.Duration) {
	for end := p.now + d; p.now < end; p.settle() {
		p.now = min(p.Next(), p.now+cmp.Or(p.reviewEvery, time.Second), end)
		if p.reviewEvery > 0 {
			p.ForceReview()
		}
	}
}

// settle does all that is due now.
func (p *player) settle() {
	for range 1000 {
		p.SkipRest()
		p.Advance(p.now)
		p.SkipRest()
		p.logOrders()
		woken := p.TakeToWake()
		p.takeBatches(woken)
		if len(woken) == 0 && p.Next() > p.now {
			p.logState()
			return
		}
	}
	panic(fmt.Sprintf("the core does not come to rest at %v", p.now))
}

func (p *player) logState() {
	if p.reviewEvery > 0 {
		return // it would take most of the time
	}
	if state := p.State(); state != p.state {
		p.state = state
		p.logf("state", "%s", state)
	}
}

func (p *player) takeBatches(woken []canary.Watcher) {
	for _, x := range p.proxies {
		if !slices.Contains(woken, x.id) {
			continue
		}
		b := p.Take(x.id)
		x.batch = cmp.Or(b.End, x.batch)
		for _, changes := range b.Changes {
			p.logf("batch", "%s tries %s", x.name, canary.Names(changes...))
		}
		if b.Verdicts != nil {
			p.logVerdicts(x, b)
		}
		switch {
		case len(b.Changes) > 0 || b.End == 0:
		case x.mute:
			p.logf("batch", "%s is pinged", x.name)
		default:
			p.logf("ping", "%s answers", x.name)
			p.answer(x, "")
		}
	}
}

func (p *player) answer(x *proxy, failure string) {
	p.Answer(x.id, x.batch, failure)
	x.batch = 0
}

// logVerdicts writes one line for all proxies that get the same verdicts.
func (p *player) logVerdicts(x *proxy, b canary.Batch) {
	var parts []string
	if v := b.Verdicts; len(v.Waiting) > 0 {
		parts = append(parts, fmt.Sprint("wait ", b.Waited, " ", v.Waiting))
	}
	if v := b.Verdicts; len(v.Held) > 0 {
		parts = append(parts, fmt.Sprint("hold ", v.Held))
	}
	for _, row := range b.Verdicts.Denied {
		parts = append(parts, "deny "+string(row.ID))
	}
	text := cmp.Or(strings.Join(parts, ", "), "none") + " to"
	for i, l := range slices.Backward(p.log) {
		if l.kind == "ping" {
			continue
		}
		if l.at == p.now && strings.HasPrefix(l.text, text) {
			p.log[i].text += " " + x.name
			return
		}
		break
	}
	p.logf("verdict", "%s %s", text, x.name)
}

func (p *player) logOrders() {
	for _, o := range p.Orders("iad") {
		p.logf("order", "%s", p.describe(o))
	}
	for _, e := range p.TakeEvents() {
		switch {
		case e.Began != nil:
			p.logf("event", "the alarm for %s begins", e.Began.App)
		case e.Ended != nil:
			p.logf("event", "the alarm for %s ends", e.Ended.App)
		default:
			p.logf("event", "%s: %s", e.Missed, e.Why)
		}
	}
}

func (p *player) describe(o canary.Order) string {
	row := canary.Names(o.Change)
	switch o.Kind {
	case canary.Pass:
		return "pass " + row
	case canary.PassAtHome:
		return "pass " + row + " at home"
	case canary.Withdraw:
		return fmt.Sprintf("withdraw %s; if nothing else serves, first pass %s", canary.Names(o.Withdrawals...), canary.Names(o.Replacements...))
	case canary.TakeBack:
		i := slices.IndexFunc(p.proxies, func(x *proxy) bool { return x.id == o.Watcher })
		return fmt.Sprintf("take %s back from %s", row, p.proxies[i].name)
	case canary.Deny:
		return "deny " + row
	case canary.Wait:
		return fmt.Sprintf("%s waits, since %v", o.App, o.Since)
	case canary.Resume:
		return fmt.Sprintf("%s resumes", o.App)
	}
	return fmt.Sprint("unknown kind ", o.Kind)
}
