package facts

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

const day = 24 * time.Hour

func newAuthority(t *testing.T) *identity.Authority {
	t.Helper()
	ca, err := identity.NewAuthority("acme", time.Now().Add(-365*day))
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// issue returns a certificate that is valid for 90 days, of which `left` are left.
func issue(t *testing.T, ca *identity.Authority, role identity.Role, name string, left time.Duration, hosts ...string) *identity.Source {
	t.Helper()
	dir, end := t.TempDir(), time.Now().Add(left)
	f := identity.Files{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}
	cert, key, err := ca.IssueBetween(identity.ID{Fleet: "acme", Role: role, Name: name}, hosts, end.Add(-90*day), end)
	err = errors.Join(err, os.WriteFile(f.Cert, cert, 0o600), os.WriteFile(f.Key, key, 0o600), os.WriteFile(f.CA, ca.CertPEM(), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	source, err := identity.Load(f)
	if err != nil {
		t.Fatal(err)
	}
	return source
}

func newMonitor(t *testing.T, cfg Config) *Monitor {
	t.Helper()
	if cfg.Identity == nil {
		cfg.Identity = issue(t, newAuthority(t), identity.Router, "r1", 80*day)
	}
	m, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// run runs a monitor in a bubble until stop is called or the test ends.
func run(t *testing.T, m *Monitor) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = m.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	synctest.Wait()
	return stop
}

// wantAfter lets time pass in a bubble, and then compares the causes of the monitor's alarms.
func wantAfter(t *testing.T, m *Monitor, d time.Duration, want ...alarm.Cause) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	var got []alarm.Cause
	for _, a := range alarm.FindingsOf(m.Facts(nil)) {
		got = append(got, a.Cause)
	}
	if !slices.Equal(got, want) {
		t.Errorf("causes %q, want %q: %v", got, want, m.Facts(nil))
	}
}

func TestACertificateLacksOnlyASpecificHostAmongOthers(t *testing.T) {
	ca := newAuthority(t)
	named, unnamed := issue(t, ca, identity.Router, "r1", 80*day, "192.0.2.1", "r1.example.com"), issue(t, ca, identity.Router, "r1", 80*day)
	for address, want := range map[string]string{
		"192.0.2.1:7601": "", "r1.example.com:7601": "", "0.0.0.0:7601": "", "[::]:7601": "", ":7601": "", "": "",
		"192.0.2.2:7601": "192.0.2.2", "r2.example.com:7601": "r2.example.com",
	} {
		lacks := func(s *identity.Source) string {
			return newMonitor(t, Config{Identity: s, Address: address}).Facts(nil).GetCertificate().GetLacksHost()
		}
		if lacks(named) != want || lacks(unnamed) != "" {
			t.Errorf("at %q: lacks %q, want %q; without any host: %q", address, lacks(named), want, lacks(unnamed))
		}
	}
}

func TestCrashesAreStartsAfterNoCleanStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Data: t.TempDir()}
		start := func(want uint32) *Monitor {
			t.Helper()
			time.Sleep(time.Minute)
			m := newMonitor(t, cfg)
			run(t, m)()
			if got := m.Facts(nil).GetCrashes(); got != want {
				t.Errorf("%d crashes, want %d", got, want)
			}
			return m
		}
		start(0).StoppedCleanly()
		start(0)
		start(1)
		start(2).StoppedCleanly()
		start(2)
		m := start(3)
		wantAfter(t, m, 0, alarm.Crashes)
		wantAfter(t, m, 7*time.Minute) // the first was ten minutes ago
		m.StoppedCleanly()
		if err := os.WriteFile(filepath.Join(cfg.Data, crashesFile), []byte("\x00\xff -1\n99999999999999"), 0o600); err != nil {
			t.Fatal(err)
		}
		start(0)
	})
}

func FuzzParseCrashes(f *testing.F) {
	now := time.UnixMilli(1e12)
	f.Add("999999999999\n1000000000001\n-9223372036854775808 x")
	f.Fuzz(func(t *testing.T, text string) {
		for _, at := range parseCrashes(text, now) {
			if age := now.Sub(at); age < 0 || age >= window {
				t.Errorf("a crash %v ago", age)
			}
		}
	})
}
