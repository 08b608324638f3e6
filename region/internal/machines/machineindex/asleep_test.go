package machineindex_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

func sleeper(worker fleet.Worker, app fleet.App) machineindex.Row {
	return machineindex.RowOf("iad", table.Machine{
		Worker: worker, ID: fleet.MachineID(string(worker) + "/" + string(app)), App: app, State: claim.Stopping,
		Addresses: []string{"192.0.2.1"}, Services: []table.Service{{Port: 80}}, Metadata: `{"firebreak":{"asleep":true}}`,
	}, false)
}

func TestASleepingMachineHoldsNoSocket(t *testing.T) {
	r := newRegion()
	r.follow(r.Put(sleeper("a", "shop")).Displaced)
	r.do("started a/api 80")
	r.do("dead a")
	r.follow(r.Put(sleeper("b", "web")).Displaced)
	r.tick()
	if got := r.displaced(t); len(got) > 0 {
		t.Errorf("displaced: %v", got)
	}
	r.do("starting b/web 80")
	if got := r.displaced(t); !slices.Equal(got, []string{"a/api"}) {
		t.Errorf("displaced after it woke: %v", got)
	}
}

func TestASleepingMachineCountsAsAsleepOnlyOnALiveHost(t *testing.T) {
	x := machineindex.New()
	x.Put(sleeper("a", "shop"))
	for host, want := range map[apphealth.Host]apphealth.Count{
		{}:                          {OutOfService: 1, Asleep: 1},
		{Down: true}:                {HostDown: 1},
		{Down: true, Retired: true}: {OutOfService: 1},
	} {
		if got := x.Summarize("shop", func(fleet.Worker) apphealth.Host { return host }).Count; got != want {
			t.Errorf("%+v: got %+v, want %+v", host, got, want)
		}
	}
}
