package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// tenPods returns a slice with one ready pod, and nine that have some conditions.
func tenPods(conditions ...string) *object {
	pods := []string{pod("p0", "10.0.0.10")}
	for i := 1; i < 10; i++ {
		pods = append(pods, pod(fmt.Sprint("p", i), fmt.Sprint("10.0.0.", i), conditions...))
	}
	return slice("web-1", pods...)
}

// rowsAfter returns what a daemon has published after a Service has had some slices in turn.
func rowsAfter(t *testing.T, web *object, history []*object) map[string]*regionv1.Machine {
	v := emptyView()
	v.add(web, history[0])
	node := nodetest.New()
	list := func(context.Context) ([]worker.Machine, error) { return v.machines() }
	d, err := worker.New(worker.Config{Node: node, Sources: []worker.Source{{Name: "kubernetes", List: list, Local: true, Verify: true, Shared: true}}})
	if err != nil {
		t.Fatal(err)
	}
	go d.Run(t.Context())
	for _, next := range history {
		synctest.Wait()
		v.add(next)
		d.Changed()
		time.Sleep(10 * time.Second)
	}
	return node.Rows()
}

// lookUp returns the endpoints that a catalog at home in iad makes of some rows, and of a healthy machine in fra.
func lookUp(rows map[string]*regionv1.Machine) []core.Endpoint {
	c := core.New("")
	c.Place.Home = "iad"
	c.Connected()
	send := func(region string, row *regionv1.Machine) {
		m := proto.CloneOf(row)
		m.Current = true
		m.Routable = m.State == regionv1.MachineState_MACHINE_STATE_STARTED && m.Health != regionv1.HealthStatus_HEALTH_STATUS_FAILING
		c.Step(&routerv1.WatchResponse{App: "web", Region: region, Event: &routerv1.WatchResponse_Machine{Machine: m}}, time.Now())
	}
	for _, row := range rows {
		send("iad", row)
	}
	send("fra", &regionv1.Machine{
		Id: "abroad", State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{"10.1.0.1"},
		Services: []*regionv1.Service{{Name: "http", Port: 8080}},
	})
	for _, region := range []string{"iad", "fra"} {
		live := &routerv1.RegionStatus{Coverage: &clusterv1.Coverage{Region: region, State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}}
		c.Step(&routerv1.WatchResponse{App: "web", Region: region, Event: &routerv1.WatchResponse_Status{Status: live}}, time.Now())
	}
	return c.Ready()["web"].Endpoints
}

func TestOnlyPodsThatStopBeingReadyCauseASpill(t *testing.T) {
	for _, c := range []struct {
		name    string
		service *object
		history []*object
		abroad  int // percent
	}{
		{"no longer ready", service("web"), objects(tenPods(), tenPods(unready)), 80},
		{"never ready", service("web"), objects(tenPods(unready)), 0},
		{"terminating", service("web"), objects(tenPods(), tenPods(terminating)), 0},
		{"unready, then terminating", service("web"), objects(tenPods(), tenPods(unready), tenPods(notServing, terminating)), 0},
		{"former leaders", service("web", "last_resort=false"), objects(tenPods(), tenPods(unready)), 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				offered := lookUp(rowsAfter(t, c.service, c.history))
				if got := endpoint.Abroad(offered); got != c.abroad {
					t.Errorf("%d %% of the traffic goes abroad, want %d %%", got, c.abroad)
				}
				atHome := slices.DeleteFunc(slices.Clone(offered), func(e core.Endpoint) bool { return e.Region != "iad" })
				if len(atHome) != 1 || atHome[0].Addresses[0] != "10.0.0.10" {
					t.Errorf("want only the ready pod at home, got %v", atHome)
				}
			})
		})
	}
}
