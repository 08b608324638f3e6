package core_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// narrowed returns a connected catalog in iad that nobody asks for an app.
func narrowed(t *testing.T, history []byte) *catalog {
	c := &catalog{Core: core.New("")}
	c.Place.Home = "iad"
	c.KeepRoutes = true
	if history != nil {
		if err := c.Routes.Load(history, "f"); err != nil {
			t.Fatal(err)
		}
	}
	c.Scope.Narrow(func(string) bool { return false })
	c.Connected()
	return c
}

func TestAnAppIsServedForADayAfterItLeftTheHome(t *testing.T) {
	c := narrowed(t, nil)
	c.feed(in("iad", machine("m1", "10.0.0.1")))
	c.Scope.ExpireHomeApps(now.Add(-48 * time.Hour))
	c.feed(in("iad", pruned))
	c.Scope.ExpireHomeApps(now)

	c = narrowed(t, c.Routes.Encode("f"))
	c.Scope.ExpireHomeApps(now.Add(23 * time.Hour))
	if c.feed(in("ams", machine("m2", "10.0.0.2"))); len(c.ids()) != 1 {
		t.Errorf("after 23 hours it has the endpoints %v", c.ids())
	}
	c.Scope.ExpireHomeApps(now.Add(24 * time.Hour))
	if c.feed(); c.app != nil || c.Scope.Serves("web") {
		t.Error("it is still served after a day")
	}
}

func TestAnUnroutedForeignAppWakesNoProxyAndIsNotSaved(t *testing.T) {
	c := narrowed(t, nil)
	c.feed(in("ams", machine("m1", "10.0.0.1")), in("", announced(true, nil)))
	c.Step(in("ams", machine("m2", "10.0.0.2")), now)
	if ready := c.Ready(); ready != nil || c.app != nil {
		t.Errorf("the catalog shows %v, and then %v", c.app, ready)
	}
	if bytes.Contains(c.Append(nil, "f", now), []byte("web")) {
		t.Error("the last-good file has the app")
	}
}
