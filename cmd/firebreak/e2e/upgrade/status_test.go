//go:build integration

package upgrade

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	fleetrelease "github.com/firebreak-dev/firebreak/internal/fleet/release"
)

// shows waits until status groups the processes by their versions like this. Features wait for as
// long as the versions differ.
func (m *mixed) shows(r release, flags []string, versions ...string) {
	m.t.Helper()
	until(m.t, func() error {
		out, _ := m.run(r, append([]string{"status", "-o", "json"}, flags...)...) // a node may be down
		var got struct {
			Versions []fleetrelease.Version
			Waiting  []fleetrelease.Wait
		}
		if err := json.Unmarshal([]byte(out), &got); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		var groups []string
		for _, v := range got.Versions {
			groups = append(groups, strings.Join(slices.Sorted(slices.Values(v.Processes)), " "))
		}
		if (len(got.Waiting) > 0) != (len(versions) > 1) {
			return fmt.Errorf("status %v says that these wait: %v", flags, got.Waiting)
		}
		if diff := cmp.Diff(slices.Sorted(slices.Values(versions)), slices.Sorted(slices.Values(groups))); diff != "" {
			return fmt.Errorf("status %v (-want +got):\n%s", flags, diff)
		}
		return nil
	})
}

func TestStatusSaysWhichProcessesRunWhichVersion(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.restart(this, m.w1)
	for _, n := range []string{m.Socket(m.w1), m.Socket(m.w2)} { // a node of either release knows
		m.shows(this, []string{"--socket", n}, "iad/iad-1", "iad/iad-2")
	}
	m.shows(this, nil, "iad/iad-1", "global-1 iad/iad-2 router-1")
	t.Log("\n" + m.prints("RUNS ON", this, "status"))

	m.restart(this, m.router)
	m.shows(this, nil, "iad/iad-1 router-1", "global-1 iad/iad-2")
	m.check(m.Stop(t.Context(), m.w2)) // its peer remembers that it is old
	m.shows(this, []string{"--socket", m.Socket(m.w1)}, "iad/iad-1", "iad/iad-2")

	m.restart(this, m.w2, m.global)
	m.shows(this, nil, "global-1 iad/iad-1 iad/iad-2 router-1")
	if out := m.prints("ready", this, "status"); strings.Contains(out, "VERSION") {
		t.Errorf("after the upgrade status still compares versions:\n%s", out)
	}
	m.shows(this, []string{"--socket", m.Socket(m.w1)}, "iad/iad-1 iad/iad-2")
	m.check(m.Stop(t.Context(), m.w2)) // its peer remembers its version
	m.shows(this, []string{"--socket", m.Socket(m.w1)}, "iad/iad-1 iad/iad-2")
}

func TestTheCommandsOfEachReleaseWorkWithTheOther(t *testing.T) {
	previous, this := releases(t)
	for _, pair := range [][2]release{{previous, this}, {this, previous}} {
		cli, nodes := pair[0], pair[1]
		t.Run(cli.name+" commands", func(t *testing.T) {
			t.Parallel()
			m := start(t, nodes)
			at := func(args ...string) []string { return append(args, "--socket", m.Socket(m.w1)) }
			m.prints("", cli, at("machine", "publish", "m-1", "--app", "web", "--address", "10.0.0.7", "--port", "http=80")...)
			m.prints("m-1", cli, at("machine", "list")...)
			m.prints("1 machines", cli, at("machine", "confirm")...)
			m.prints("", cli, "canary", "list")
			m.prints("m-1", cli, "machine", "get", "m-1")
			m.prints("iad", cli, "where", "web")
			m.prints("iad", cli, "explain", "web")
			m.prints("web", cli, "app", "list")
			m.prints("m-1", cli, "query", "SELECT id FROM fleet_current")
			m.prints("m-1", cli, "watch", "web", "--for", "1s")
			m.prints("iad", cli, "region", "list")
			m.prints("iad-2", cli, "status")
			m.prints("", cli, at("machine", "withdraw", "m-1")...)
		})
	}
}

func TestTheHealthOfAppsIsUnknownUntilRouterAndGatewaysAreUpgraded(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.prints("", this, "machine", "publish", "m-1", "--app", "web", "--address", "10.0.0.7", "--socket", m.Socket(m.w1))
	m.prints("unknown\n", this, "app", "list")
	m.notes("the router's release does not have them: upgrade it", this, "events", "--app", "web")
	m.restart(this, m.router)
	m.prints(`"iad":null`, this, "app", "list", "--json")
	m.notes("records no history of apps: upgrade them", this, "events", "--app", "web")
	m.restart(this, m.w1, m.w2)
	m.prints("1 of 1", this, "app", "list")
	m.prints("has 1 of 1 machines healthy in iad", this, "events", "--app", "web")
}

// notes repeats a command until it succeeds and writes a text to standard error.
func (m *mixed) notes(want string, r release, args ...string) {
	m.t.Helper()
	until(m.t, func() error {
		var stderr strings.Builder
		cmd := m.command(r, args...)
		cmd.Stderr = &stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%v: %w: %s", cmd, err, &stderr)
		}
		if !strings.Contains(stderr.String(), want) {
			return fmt.Errorf("%v noted no %q:\n%s", cmd, want, &stderr)
		}
		return nil
	})
}
