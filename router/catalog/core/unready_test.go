package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func unreadyPod(m *regionv1.Machine) {
	failChecks(m)
	m.Metadata = `{"firebreak":{"tags":["blue"],"last_resort":false,"unready":true}}`
}

// withUnreadyPods returns a catalog whose home has the unready pods m1 to m9.
func withUnreadyPods(home string) *catalog {
	c := withHome(home)
	c.feed(in("iad", live), in("ams", live), in("", announced(true, nil)))
	for n := 1; n < 10; n++ {
		c.feed(in("iad", numbered(n, unreadyPod)))
	}
	return c
}

// shares returns the pool of a tag.
func (c *catalog) shares(tag string) (text string) {
	candidates := c.app.Candidates
	if candidates == nil {
		candidates = c.app.Endpoints
	}
	pool := endpoint.Select(candidates, endpoint.HTTP.Tagged(tag), "")
	total := 0.0
	for _, t := range pool {
		total += t.Load
	}
	for _, t := range pool {
		text += fmt.Sprintf("%s/%s %.0f ", t.Region, t.Machine, 100*t.Load/total)
	}
	return text
}

func TestAnUnreadyPodGetsNothingEvenIfNoOtherMachineIsLeft(t *testing.T) {
	for _, home := range []string{"iad", "ams", ""} {
		c := withUnreadyPods(home)
		if len(c.app.Endpoints)+len(c.app.Unhealthy) > 0 || c.shares("") != "" || c.app.Idle != 9 {
			t.Errorf("with the home %q: %+v", home, c.app)
		}
	}
}

func TestUnreadyPodsCauseASpillAndTakeNoAddress(t *testing.T) {
	c := withUnreadyPods("iad")
	blue := traits(`"tags":["blue"]`)
	twin := numbered(1, blue)
	twin.Id = "twin"
	c.feed(in("iad", numbered(10, blue)), in("ams", twin))
	if got := c.ids(); !slices.Equal(got, []string{"iad/m10", "ams/twin"}) {
		t.Errorf("the endpoints are %v", got)
	}
	const want = "iad/m10 20 ams/twin 80 "
	if c.shares("") != want || c.shares("blue") != want || c.Spilling() != 1 {
		t.Errorf("the pools are %q and %q, and %d apps spill", c.shares(""), c.shares("blue"), c.Spilling())
	}
}

func TestAnUnreadyPodFromTheFileGetsNoTraffic(t *testing.T) {
	loaded := withHome("iad")
	if _, err := loaded.Load(withUnreadyPods("iad").Append(nil, "test", now), "test", now); err != nil {
		t.Fatal(err)
	}
	if loaded.feed(); len(loaded.app.Candidates) != 9 || len(loaded.app.Endpoints) > 0 {
		t.Errorf("from the file: %+v", loaded.app)
	}
}
