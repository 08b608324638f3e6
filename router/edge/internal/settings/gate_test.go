package settings

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// gateRig is an edge whose routes are all claimed by iad. Its second router is down.
type gateRig struct {
	*Gate
	t       *testing.T
	file    string
	news    []Elsewhere
	unknown []string
	err     error
}

func newGateRig(t *testing.T, remembered ...string) *gateRig {
	r := &gateRig{t: t, file: filepath.Join(t.TempDir(), GateFile)}
	r.start(remembered...)
	return r
}

func (r *gateRig) start(remembered ...string) {
	r.Gate = OpenGate(GateConfig{
		File: r.file, Logger: slog.New(slog.DiscardHandler), Routers: func() []string { return []string{"up", "down"} },
		Ask: func(_ context.Context, router string) ([]Elsewhere, []string, error) {
			if router == "down" {
				return nil, nil, errors.New("down")
			}
			return r.news, r.unknown, r.err
		},
	}, tableOf(remembered...))
}

func (r *gateRig) wantHeld(want string, files map[string]string, routes ...string) {
	r.t.Helper()
	r.askAll(r.t.Context())
	held := r.Admit(dirWith(r.t, files).Read(), tableOf(routes...))
	r.save()
	var got []string
	for _, p := range sortedPatterns(held) {
		if held[p] {
			got = append(got, p.String())
		}
	}
	if strings.Join(got, " ") != want {
		r.t.Errorf("held %q, want %q", got, want)
	}
}

func TestOnlyAnEdgeOfTheClaimingRegionHoldsANewRoute(t *testing.T) {
	r := newGateRig(t)
	r.news = []Elsewhere{
		{"a.test/admin", "e1", "iad"}, {"b.test", "e2", "fra"}, {"c.test" + challengePath, "e1", "iad"}, {"*.w.test", "e1", "iad"}, {"bad name", "e1", "iad"},
	}
	routes := []string{"a.test", "a.test/api", "b.test", "c.test", "x.w.test", "x.w.test/open"}
	r.wantHeld("a.test x.w.test", map[string]string{"a.test.conf": "header", "x.w.test+open.conf": ""}, routes...)
	warnings := fmt.Sprint(r.Warnings().Texts())
	for _, want := range []string{"a.test answers 503", "a.test+admin of edge e1", "serves the route b.test without"} {
		if !strings.Contains(warnings, want) {
			t.Errorf("%s lacks %q", warnings, want)
		}
	}
	if r.Holds(func(r route.Route) bool { return r.App == "b.test" }) != nil {
		t.Error("b.test is held")
	}
	r.wantHeld("", map[string]string{"a.test+admin.conf": "# none", "_.w.test.conf": "login"}, routes...)
	r.wantHeld("", nil, routes...)
}

func TestNewsClosesNoServedRouteAndARestartOpensNoHeldOne(t *testing.T) {
	r := newGateRig(t, "old.test") // from before it had a Gate
	r.wantHeld("", nil, "old.test", "a.test")
	r.news = []Elsewhere{{"*.test", "e1", "iad"}}
	all := []string{"old.test", "a.test", "new.test"}
	r.wantHeld("new.test", nil, all...)

	r.news = nil
	r.err = errors.New("down")
	r.start(all...)
	r.wantHeld("new.test", nil, all...)

	r.err = nil
	r.unknown = []string{"e1"} // the router has restarted
	r.wantHeld("new.test", nil, "old.test", "new.test")
	r.wantHeld("a.test new.test", nil, all...) // a.test had ended

	r.unknown = nil
	r.wantHeld("", nil, all...)
}

func TestRoutesThatAnEdgeRemembersCountAsServed(t *testing.T) {
	r := newGateRig(t, "old.test")
	r.news = []Elsewhere{{"*.test", "e1", "iad"}}
	r.wantHeld("new.test", nil, "old.test", "new.test")
}
