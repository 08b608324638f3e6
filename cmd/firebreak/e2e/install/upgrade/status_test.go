//go:build integration

package upgrade

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	fleetrelease "github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// shows waits until status groups the processes by their versions like this.
func (m *mixed) shows(r release, flags []string, versions ...string) {
	m.t.Helper()
	harness.AwaitCommands(m.t, fmt.Sprintf("status shows %q", versions), func() error {
		out := m.try(r, append([]string{"status", "-o", "json"}, flags...)...).Out // a node may be down
		var got struct{ Versions []fleetrelease.Version }
		if err := json.Unmarshal([]byte(out), &got); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		var groups []string
		for _, v := range got.Versions {
			groups = append(groups, strings.Join(slices.Sorted(slices.Values(v.Processes)), " "))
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
	m.shows(previous, nil, "iad/iad-1", "global-1 iad/iad-2 router-1")
	t.Log("\n" + m.observe("RUNS ON", this, "status"))

	m.restart(this, m.router)
	m.shows(this, nil, "iad/iad-1 router-1", "global-1 iad/iad-2")
	m.check(m.Stop(t.Context(), m.w2)) // its peer remembers that it is old
	m.shows(this, []string{"--socket", m.Socket(m.w1)}, "iad/iad-1", "iad/iad-2")

	m.restart(this, m.w2, m.global)
	m.shows(this, nil, "global-1 iad/iad-1 iad/iad-2 router-1")
	if out := m.observe("ready", this, "status"); strings.Contains(out, "VERSION") {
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
			m.run("", cli, at("machine", "publish", "m-1", "--app", "web", "--address", "10.0.0.7", "--port", "http=80")...)
			m.observe("m-1", cli, at("machine", "list")...)
			m.run("1 machine", cli, at("machine", "confirm")...)
			m.observe("", cli, "canary", "list")
			m.observe("m-1", cli, "machine", "get", "m-1")
			m.observe("iad", cli, "where", "web")
			m.observe("iad", cli, "explain", "web")
			m.observe("web", cli, "app", "list")
			m.observe("m-1", cli, "query", "SELECT id FROM fleet_current")
			m.awaitOutput("m-1", cli, "watch", "web", "--for", "1s")
			m.observe("iad", cli, "region", "list")
			m.observe("iad-2", cli, "status")
			m.run("", cli, at("machine", "withdraw", "m-1")...)
		})
	}
}

func TestBothReleasesShowTheHealthOfAppsThroughoutAnUpgrade(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.run("", this, "machine", "publish", "m-1", "--app", "web", "--address", "10.0.0.7", "--socket", m.Socket(m.w1))
	for _, upgraded := range [][]devfleet.Node{nil, {m.router}, {m.w1, m.w2}} {
		m.restart(this, upgraded...)
		for _, cli := range []release{this, previous} {
			m.observe("1 of 1", cli, "app", "list")
			m.observe("has 1 of 1 machines healthy in iad", cli, "events", "--app", "web")
		}
	}
}
