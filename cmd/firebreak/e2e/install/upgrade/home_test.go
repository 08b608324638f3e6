//go:build integration

package upgrade

import (
	"strings"
	"testing"
)

// A proxy saves a drain, a router saves a spill, and a global node saves the settings of a region.
func TestThePreviousReleaseOpensTheFilesOfAFleetWithHomes(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, this, "ams")
	dir := t.TempDir()
	m.deploy(this, "at-home")
	m.deployOn(m.Plan().In("ams")[0], this, "abroad")
	address, stop := m.proxy(this, dir, "-home", "iad")
	reaches(t, address, "at-home")
	m.run("", this, "region", "set", "iad", "--home-only")
	m.run("", this, "region", "drain", "iad")
	reaches(t, address, "abroad")
	m.observe("spills 100 %", this, "events", "--app", "web")
	m.deploy(this, "after-the-drain")
	saved(t, dir, "after-the-drain")
	stop()
	m.run("", this, "region", "undrain", "iad")
	m.observe("undrain", this, "events")
	m.check(m.Stop(t.Context(), m.router))

	address, _ = m.proxy(previous, dir, "-home", "iad")
	reaches(t, address, "abroad") // its file has the drain

	m.restart(previous, m.global)
	m.Install(previous.firebreak, m.router)
	m.check(m.Start(t.Context(), m.router))
	if events := m.observe("undrain", previous, "events"); strings.Contains(events, "could not read") {
		t.Errorf("the previous release finds the history damaged:\n%s", events)
	}
	m.observe("home-only", previous, "region", "list")
	m.observe("spills 100 %", previous, "events", "--app", "web")
	reaches(t, address, "after-the-drain")
	m.deploy(previous, "after-the-rollback")
	reaches(t, address, "after-the-rollback")
}
