package fault

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// twoLost are three edges, of which two are lost at a router that holds the row
// until they are back.
type twoLost struct {
	lost     []string
	relapses int // restarts that an edge does not survive
}

func (e *twoLost) Names() []string { return []string{"a", "b", "c"} }
func (e *twoLost) Lost() []string  { return slices.Clone(e.lost) }

func (e *twoLost) Await(context.Context, fleet.App) error { return nil }

func (e *twoLost) Restart(_ context.Context, name string) error {
	if e.relapses--; e.relapses < 0 {
		e.lost = slices.DeleteFunc(e.lost, func(n string) bool { return n == name })
	}
	return nil
}

func (e *twoLost) Holds(context.Context) ([]Hold, error) {
	if len(e.lost) == 0 {
		return nil, nil
	}
	return []Hold{{
		Router: devfleet.Node{Role: devfleet.Router, Name: "r"}, Listing: devfleet.Listing{Region: "iad", App: poison.HangApp},
		Tried: []string{"a", "b"}, Proxies: append(e.Lost(), "c"),
	}}, nil
}

func TestHealRestartsEdgesUntilTheyStayAndTheirFailedRequestsTouchNoRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, edges := start(t, spec()), &twoLost{lost: []string{"a", "b"}, relapses: 3}
		w.cfg.Edges, w.cfg.Routers = edges, edges
		var said []string
		if err := w.Do(t.Context(), Command{Kind: PoisonEdge, Target: Target{Region: "iad"}}, func(s string) { said = append(said, s) }); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]string{"edges lost: 2 of 3 (a, b)", "router/r keeps the row of app poison-hang in iad"}, said[2:]); diff != "" {
			t.Errorf("said (-want +got):\n%s", diff)
		}
		if later := time.Now().Add(time.Minute); w.Heard("iad", later) != later {
			t.Error("users do not ask for the new machines of other apps")
		}
		w.must(t, "heal")
		if len(edges.lost) > 0 || len(w.Truth().Snapshot()) > 0 {
			t.Errorf("after the heal %v are lost, and %v run", edges.lost, w.Truth().Snapshot())
		}
		w.sample = Sample{Nodes: map[string]Count{"ams/ams-1": {Errors: 4}}}
		if v := w.Judge(t.Context(), time.Now())[0]; !v.OK || v.Edges != 2 || v.Regions["ams"].Errors != 4 {
			t.Errorf("%+v", v)
		}
	})
}

func TestPoisonEdgeAwaitsEveryEdgeThatGotTheRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, spec())
		edges := &twoLost{lost: []string{"a"}}
		w.cfg.Edges = edges
		w.cfg.Routers = edges
		if err := w.Do(t.Context(), Command{Kind: PoisonEdge, Target: Target{Region: "iad"}}, func(string) {}); err == nil {
			t.Error("it has ended while edge b has the row, and works")
		}
	})
}

func TestPoisonEdgeFailsIfItCannotReachTheEdges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, edges := start(t, spec()), &twoLost{}
		c := Command{Kind: PoisonEdge, Target: Target{Region: "iad"}}
		if err := w.Do(t.Context(), c, func(string) {}); !errors.Is(err, errNoEdges) {
			t.Errorf("without edges: %v", err)
		}
		w.cfg.Edges, w.cfg.Routers = edges, edges
		if err := w.Do(t.Context(), c, func(string) {}); err == nil || !strings.Contains(err.Error(), "the bad row has not reached edge a") {
			t.Errorf("with edges that get nothing: %v", err)
		}
	})
}
