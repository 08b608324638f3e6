package canary_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

func TestManyProxiesArePingedInSteps(t *testing.T) {
	const proxies = 1000
	c := canary.New()
	answer := func() (pinged int) {
		for _, w := range c.TakeToWake() {
			c.Answer(w, c.Take(w).End, "")
			pinged++
		}
		return pinged
	}
	for i := range proxies {
		c.Join(canary.Hello{Name: fmt.Sprint("proxy-", i), Checks: true})
	}
	answer()
	pings, most := 0, 0
	for now := time.Duration(0); now < 30*time.Second; now = min(c.Next(), now+time.Second) {
		c.Advance(now)
		n := answer()
		pings, most = pings+n, max(most, n)
	}
	if pings != 2*proxies || most > 25 {
		t.Errorf("%d pings in two rounds, and %d at once", pings, most)
	}
}

func TestPingsKeepTheirPaceWhenReviewsAreRare(t *testing.T) {
	const proxies = 1000
	c := canary.New()
	for i := range proxies {
		w := c.Join(canary.Hello{Name: fmt.Sprint("proxy-", i), Checks: true})
		c.Answer(w, c.Take(w).End, "")
	}
	c.TakeToWake()
	pings := 0
	for now := time.Duration(0); now < 20*time.Second; now += time.Second {
		c.Advance(now)
		for _, w := range c.TakeToWake() {
			c.Answer(w, c.Take(w).End, "")
			pings++
		}
	}
	if pings != proxies {
		t.Errorf("%d pings in the first round, want %d", pings, proxies)
	}
}
