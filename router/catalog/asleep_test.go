package catalog_test

import (
	"errors"
	"testing"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func TestOnlyARequestThatASleepingMachineCouldTakeGetsErrAsleep(t *testing.T) {
	for service, want := range map[string]bool{"": true, "http": true, "admin": false} {
		sleeper := catalog.Endpoint{Machine: "m1"}
		if service != "" {
			sleeper.Services = []catalog.Service{{Name: service, Port: 80}}
		}
		c := holding(&core.App{Whole: true, Idle: 1, Asleep: []catalog.Endpoint{sleeper}})
		c.Watch("web")
		_, err := fetch(t, c.Transport(), "http://web/")
		if !errors.Is(err, catalog.ErrUnavailable) || errors.Is(err, catalog.ErrAsleep) != want {
			t.Errorf("with the service %q: %v", service, err)
		}
	}
}

func TestSleepingMachinesHideNoCandidateAndCostNoAllocation(t *testing.T) {
	c := holding(&core.App{Whole: true, Endpoints: at("10.0.0.1:80"), Idle: 1, Asleep: at("10.0.0.2:80")})
	if view, _ := c.Lookup("web"); len(view.Candidates) != 1 || len(view.Asleep) != 1 {
		t.Errorf("%+v", view)
	}
	if n := testing.AllocsPerRun(100, func() { c.Lookup("web") }); n != 0 {
		t.Errorf("Lookup allocates %v times", n)
	}
}
