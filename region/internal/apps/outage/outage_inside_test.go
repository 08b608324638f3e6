package outage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

func TestAppsWithoutTrafficAreAlarmsByReason(t *testing.T) {
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	all := map[fleet.App]outage{
		"web":    {reason: "it has no address", since: ago(time.Hour)},
		"api":    {reason: "its health is failing", since: ago(time.Hour)},
		"cron":   {reason: "it has no address", since: ago(time.Minute)},
		"fresh":  {reason: "it has no address", since: ago(59 * time.Second)},
		"starts": {reason: "its state is starting", starting: true, since: ago(9 * time.Minute)},
		"hangs":  {reason: "its state is starting", starting: true, since: ago(10 * time.Minute)},
	}
	want := []string{
		`No machine of apps "cron" and "web" is ready for traffic in region iad: it has no address. To see each machine: firebreak explain cron`,
		`No machine of app "api" is ready for traffic in region iad: its health is failing. To see each machine: firebreak explain api`,
		`No machine of app "hangs" is ready for traffic in region iad: its state is starting. To see each machine: firebreak explain hangs`,
	}
	if diff := cmp.Diff(want, outageAlarms("iad", all, now).Texts()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for i := range 1000 {
		all[fleet.App(fmt.Sprint("app", i))] = outage{reason: fmt.Sprint("reason ", i%20), since: ago(time.Hour)}
	}
	if got := outageAlarms("iad", all, now); len(got) != maxOutageAlarms+1 || !strings.Contains(got[3].Text, `"app0", "app100", "app120" and 47 more`) {
		t.Errorf("%d alarms: %q", len(got), got)
	}
}

// oneRead is an index whose apps have their machines in one read.
type oneRead struct{ Index }

func (oneRead) ClaimsFor(fleet.App) []machineindex.Key { return make([]machineindex.Key, 1) }

func TestAMachineOfWeight0NeitherCausesNorHidesAnOutage(t *testing.T) {
	const weightless = `{"firebreak": {"weight": 0}}`
	failing := func(metadata string) *regionv1.Machine {
		return &regionv1.Machine{Current: true, WhyNot: []string{"fails"}, Metadata: metadata}
	}
	for want, machines := range map[string][]*regionv1.Machine{
		"":      {failing(weightless)},
		"fails": {{Current: true, Routable: true, Metadata: weightless}, failing("")},
	} {
		read := func(context.Context, []machineindex.Key) ([]*regionv1.Machine, error) { return machines, nil }
		if got, _ := New(Config{Index: oneRead{}, Machines: read}).checkApp(t.Context(), "web"); got.reason != want {
			t.Errorf("got %q, want %q", got.reason, want)
		}
	}
}

// claims is an index in which every app has so many machines.
type claims int

func (claims) TakeChangedApps(int) []fleet.App { return nil }

func (n claims) ClaimsFor(fleet.App) []machineindex.Key { return make([]machineindex.Key, n) }

func TestMachinesAreReadUntilOneGetsTraffic(t *testing.T) {
	for routable, want := range map[bool]int{true: outageMachinesPerRead, false: 40} {
		read := 0
		m := New(Config{Index: claims(40), Machines: func(_ context.Context, keys []machineindex.Key) ([]*regionv1.Machine, error) {
			read += len(keys)
			return slices.Repeat([]*regionv1.Machine{{Routable: routable}}, len(keys)), nil
		}})
		if _, err := m.checkApp(t.Context(), "web"); err != nil || read != want {
			t.Errorf("routable %v: %d machines were read, want %d: %v", routable, read, want, err)
		}
	}
}

func TestOneReadClearsAllAppsThatServe(t *testing.T) {
	m := New(Config{Index: claims(40), Now: time.Now, Machines: func(_ context.Context, keys []machineindex.Key) ([]*regionv1.Machine, error) {
		if len(keys) != 3 {
			t.Errorf("read %d machines of 3 apps", len(keys))
		}
		return []*regionv1.Machine{{App: "web", Routable: true}, {App: "api"}, {App: "spot", Routable: true, Expired: true}}, nil
	}})
	m.record("web", outage{reason: "it fails"})
	left := m.skipServing(t.Context(), []fleet.App{"web", "api", "spot"})
	if !slices.Equal(left, []fleet.App{"api", "spot"}) || len(m.apps) != 0 {
		t.Errorf("left to check: %v; outages: %v", left, m.apps)
	}
}
