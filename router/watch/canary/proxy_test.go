package canary_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

func TestAProxyIsBrokenOnlyIfNothingElseExplainsItsSilence(t *testing.T) {
	fail := func(c *canary.Core, w canary.Watcher) { c.Answer(w, c.Take(w).End, "timeout") }
	for _, tt := range []struct {
		name   string
		part   canary.Part
		begin  func(*canary.Core, canary.Watcher)
		step   time.Duration // between two runs of the router
		broken bool
	}{
		{"silent without a home", canary.Whole, nil, time.Second, true},
		{"silent with a home", canary.AtHome, nil, time.Second, false},
		{"reported as hung", canary.AtHome, func(c *canary.Core, w canary.Watcher) { c.Hung(w, nil) }, time.Second, true},
		{"failed", canary.AtHome, fail, time.Second, true},
		{"canaries are off", canary.Whole, func(c *canary.Core, _ canary.Watcher) { c.SetOff(true) }, time.Second, false},
		{"the router is paused", canary.Whole, nil, 2 * time.Second, false},
	} {
		c := canary.New()
		hello := canary.Hello{Name: "p1", Checks: true, Part: tt.part}
		if tt.part == canary.AtHome {
			hello.Home = "iad"
		}
		w := c.Join(hello)
		if tt.part == canary.AtHome {
			hello.Part = canary.Abroad
			c.Join(hello)
		}
		if tt.begin != nil {
			tt.begin(c, w)
		}
		for now := tt.step; now <= 2*canary.TroubleAfter; now += tt.step {
			c.Advance(now)
		}
		if got := c.Proxies(); len(got) != 1 || got[0].Connections != 1 || (got[0].BrokenFor > 0) != tt.broken {
			t.Errorf("%s: got %+v", tt.name, got)
		}
	}
}
