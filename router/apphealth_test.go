package router_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// CountMachines counts every machine as healthy.
func (r *region) CountMachines(req *regionv1.CountMachinesRequest, stream regionv1.RegionService_CountMachinesServer) error {
	r.mu.Lock()
	r.asked++
	mode := r.mode
	end := &regionv1.CountMachinesResponse{Coverage: r.coverage()}
	apps := []*regionv1.CountedApp{{App: "not a name"}}
	for app, machines := range r.apps {
		apps = append(apps, &regionv1.CountedApp{App: app, Count: &regionv1.MachineCount{Healthy: uint32(len(machines))}})
	}
	r.mu.Unlock()
	if mode == "outdated" {
		return r.UnimplementedRegionServiceServer.CountMachines(req, stream)
	}
	if err := stream.Send(&regionv1.CountMachinesResponse{Apps: apps}); err != nil || mode == "cut" {
		return err
	}
	return stream.Send(end)
}

func TestOnlyALiveAnswerCountsTheMachinesOfARegion(t *testing.T) {
	w := newWorld(t, "cut", "dead", "live", "outdated", "unready")
	for name, r := range w.regions {
		r.set("web", 2)
		w.global.report(name, "web")
	}
	c, r, _ := w.router(t.TempDir(), w.global.addr)
	ready(t, c, 5)
	for name, r := range w.regions {
		r.change(func() { r.mode = name })
	}
	w.regions["dead"].stop()
	b := browse(t, r)
	for _, query := range []string{"status=bad", "offset=-1", "offset=x", "limit=1001"} {
		if code, _ := b.get("/api/v1/app-health?" + query); code != http.StatusBadRequest {
			t.Errorf("%s: status %d", query, code)
		}
	}
	if n := w.regions["live"].questions(); n != 0 {
		t.Errorf("the region got %d requests before anybody looked", n)
	}
	const two = `{"failing":0,"healthy":2,"host_down":0,"out_of_service":0,"starting":0}`
	const want = `[{"app":"web","counted":` + two + `,"regions":[{"at_least":2,"region":"dead","silent":true},{"at_least":2,"region":"cut"},` +
		`{"at_least":2,"region":"outdated"},{"at_least":2,"region":"unready"},{"count":` + two + `,"region":"live"}],"status":"unknown"}]`
	eventually(t, want, func() bool {
		_, got := b.get("/api/v1/app-health")
		apps, _ := json.Marshal(got["apps"])
		return string(apps) == want && got["complete"] == false && strings.Contains(fmt.Sprint(got["coverage"]), "upgrade Firebreak there")
	})
}

func TestADrainedRegionIsOutOfServiceAndABrakedAppStaysListed(t *testing.T) {
	w, b := fleetOfTwo(t, "")
	w.global.change(func() {
		w.global.settings = &globalv1.RegionGeneration{DrainedUntilUnixMs: math.MaxInt64}
		w.global.classes[[2]string{"ams", "gone"}] = 1
		w.global.braked = map[string]bool{"gone": true}
	})
	eventually(t, "both apps", func() bool {
		_, got := b.get("/api/v1/app-health")
		return fmt.Sprint(got["statuses"]) == "map[out_of_service:1 unknown:1]" && strings.Contains(fmt.Sprint(got["apps"]), "held:true")
	})
}

// The time includes the fake regions, and the directory has no apps.
// Each round has a new router, because a router reuses its list.
func BenchmarkAppHealthOf10000AppsIn30Regions(b *testing.B) {
	var names []string
	for i := range 30 {
		names = append(names, fmt.Sprint("r", i))
	}
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		w := newWorld(b, names...)
		c, r, stop := w.router(b.TempDir(), w.global.addr)
		ready(b, c, 30)
		for _, r := range w.regions {
			r.change(func() {
				for i := range 10_000 {
					r.apps[fmt.Sprint("app-", i)] = make([]*regionv1.Machine, 1)
				}
			})
		}
		b.StartTimer()
		if _, got := browse(b, r).get("/api/v1/app-health"); got["complete"] != true || fmt.Sprint(got["statuses"]) != "map[healthy:10000]" {
			b.Fatal(got["statuses"], got["coverage"])
		}
		stop()
	}
}
