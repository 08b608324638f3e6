//go:build integration

package canarysim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// day is one minute of a fleet with 80 machines of 8 apps.
type day struct {
	proxies   int
	roundTrip time.Duration
	rate      int           // changes a second
	limit     time.Duration // for the age of an app at a proxy that works, if the router has not guessed wrong
	play      func(*history, *rand.Rand)
}

// The longest that an app stops.
const (
	wrongGuess     = 10 * time.Second // after a wrong guess, beside the round trips
	byFailedChecks = 3 * time.Second  // if checks fail by chance, and no proxy is lost
)

// canary returns a proxy that has changes on trial, or else the first one.
func (h *history) canary() *proxy {
	return h.proxies[max(0, slices.IndexFunc(h.proxies, func(p *proxy) bool { return p.conn != nil && len(p.conn.tries) > 0 }))]
}

var days = map[string]day{
	"the host is starved": {6, 2 * ms, 20, 3 * time.Second, func(h *history, _ *rand.Rand) { h.starved = true }},
	"a far canary is killed": {6, 300 * ms, 20, 3 * time.Second, func(h *history, _ *rand.Rand) {
		h.every(10*time.Second, 3, func(int) { h.canary().stop() })
	}},
	"an autoscaler replaces half of the proxies": {14, 80 * ms, 20, 1100 * ms, func(h *history, rnd *rand.Rand) {
		h.every(3*time.Second, 15, func(int) {
			for _, i := range rnd.Perm(14)[:7] {
				h.After(time.Duration(rnd.IntN(200))*ms, nil, func() { h.proxies[i].replace(time.Second) })
			}
		})
	}},
	"two edges on one host lose power": {6, 2 * ms, 20, 600 * ms, func(h *history, _ *rand.Rand) {
		h.every(10*time.Second, 1, func(int) { h.p(1).losePower(); h.p(2).losePower() })
	}},
	"proxies are killed in turn": {12, 150 * ms, 20, 1500 * ms, func(h *history, _ *rand.Rand) {
		h.every(time.Second, 36, func(i int) { h.proxies[i%12].restart(500 * ms) })
	}},
	"every tenth check fails": {6, 2 * ms, 20, 1100 * ms, func(h *history, rnd *rand.Rand) {
		for _, p := range h.proxies {
			p.flaky, p.checks = 10, rnd.IntN(10)
		}
	}},
	"edges reload for a second, and one is killed": {6, 2 * ms, 20, 3 * time.Second, func(h *history, _ *rand.Rand) {
		for _, p := range h.proxies {
			p.reloadTime, p.patience = time.Second, canary.MaxPatience
			p.restart(0)
		}
		h.every(10*time.Second, 3, func(int) { h.canary().stop() })
	}},
	"one app has a bad row": {6, 80 * ms, 100, 1500 * ms, func(h *history, _ *rand.Rand) {
		h.every(10*time.Second, 1, func(int) { h.write(rowOf(0, "w1", "bad", "bad"), true) })
	}},
}

func TestDays(t *testing.T) {
	for name, d := range days {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range 1 + *seeds/100 {
				d.check(t, seed)
			}
		})
	}
}

func (d day) check(t *testing.T, seed uint64) {
	rnd, apps := rand.New(rand.NewPCG(seed, 35)), append(slices.Clone(allApps), "bad")
	h := &history{newWorld(seed, 1, 1, apps, ""), t}
	change := func(i int) { h.write(rowOf(0, fmt.Sprint("w", i%5), allApps[i%8], fmt.Sprint("m", i)), false) }
	for i := range 80 {
		change(i)
	}
	for i := range d.proxies {
		h.add(&proxy{name: fmt.Sprint("p", i+1), kind: hangs, apps: apps, allApps: i%2 == 0, delay: d.roundTrip/2 + time.Duration(i)*ms/10})
	}
	h.after(5*time.Second).every(time.Second/time.Duration(d.rate), 60*d.rate, func(int) { change(rnd.IntN(80)) })
	d.play(h, rnd)
	waitedAt, oldest := map[canary.Topic]time.Duration{}, map[bool]time.Duration{}
	for range 600 {
		for _, hold := range h.after(100 * ms).router().holds() {
			if waitedAt[hold.Topic] = h.Now(); hold.Trouble && hold.App != "bad" {
				t.Fatalf("seed %d: at %v a good row is an alarm: %+v", seed, h.Now(), hold)
			}
		}
		for topic, age := range h.ages() {
			if topic.App != "bad" {
				waited := waitedAt[topic] > h.Now()-age
				oldest[waited] = max(oldest[waited], age)
			}
		}
	}
	if h.proxies[0].flaky > 0 && oldest[true] > byFailedChecks {
		t.Errorf("seed %d: failed checks alone made an app %v old", seed, oldest[true])
	}
	t.Logf("seed %d: %d apps waited, for %v at most; other apps were %v old at most", seed, len(waitedAt), oldest[true], oldest[false])
	if oldest[true] > wrongGuess+d.limit || oldest[false] > d.limit {
		t.Errorf("seed %d: too old", seed)
	}
	h.want("proxies that hang", len(h.names(func(p *proxy) bool { return p.hung })), 2*len(h.spells))
	h.after(15 * time.Second).checkNews()
	h.after(0)
}

// ages returns for each app how long the proxies that work have lacked a change, at most.
func (h *history) ages() map[canary.Topic]time.Duration {
	out := map[canary.Topic]time.Duration{}
	for _, p := range h.proxies {
		if p.conn == nil || p.isLost() || h.Now() < p.conn.began+time.Second {
			continue
		}
		for row, writes := range h.writes {
			next := 0
			if v := p.has[row]; v != nil {
				next = v.number
			}
			if next < len(writes) {
				out[row.Topic] = max(out[row.Topic], h.Now()-writes[next])
			}
		}
	}
	return out
}
