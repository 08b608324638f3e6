package routertest

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// watch is the stream of one client.
type watch struct {
	stream routerv1.RouterService_WatchServer
	all    bool
	named  map[string]bool
	told   map[string]told // by app
	asked  int             // how many of state.trials were sent
}

// told is the state of an app that a client has.
type told struct {
	machines *[]Machine
	silent   string
}

// Watch implements the service.
func (r *Router) Watch(stream routerv1.RouterService_WatchServer) error {
	requests := make(chan *routerv1.WatchRequest)
	go func() {
		defer close(requests)
		for req, err := stream.Recv(); err == nil; req, err = stream.Recv() {
			if req.GetGoodbye() != nil {
				r.goodbyes.Add(1)
				return
			}
			select {
			case requests <- req:
			case <-stream.Context().Done():
			}
		}
	}()
	hello := (<-requests).GetHello()
	r.change(func(*state) {
		r.hello = hello
		r.check = hello.GetCheck()
	})
	if r.scripted != nil {
		r.handOver(&Stream{Hello: hello, t: r.t, stream: stream, requests: requests, closed: make(chan struct{})})
		return nil
	}
	w := &watch{stream: stream, all: hello.GetAllApps(), named: map[string]bool{}, told: map[string]told{}}
	w.greet()
	for {
		r.mu.Lock()
		now, changed := r.fleet, r.changed
		r.mu.Unlock()
		w.tell(now)
		select {
		case <-changed:
		case req, open := <-requests:
			if !open {
				return nil
			}
			if req.GetConfirmation() != nil {
				r.confirmations.Add(1)
			}
			if req.GetReport() != nil {
				r.change(func(*state) { r.report = req.GetReport() })
			}
			if req.GetCheck() != nil {
				r.change(func(*state) { r.check = req.GetCheck() })
			}
			if req.GetTrialAnswer() != nil {
				r.change(func(*state) { r.answers = append(r.answers, req.GetTrialAnswer()) })
			}
			w.take(req)
		}
	}
}

// greet sends the messages that concern no app.
func (w *watch) greet() {
	list := &routerv1.RegionList{Regions: []*routerv1.RegionInfo{{Region: "iad", Locality: "near"}, {Region: "ams", Locality: "far"}}}
	w.send("", "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_RegionList{RegionList: list}})
	w.send("", "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_List{List: &routerv1.ListStatus{Current: true}}})
}

func (w *watch) take(req *routerv1.WatchRequest) {
	if app := req.GetAddApp(); app != "" {
		w.named[app] = true
	}
	delete(w.named, req.GetRemoveApp())
	delete(w.told, req.GetRemoveApp())
}

// tell sends every watched app that has changed, and the new questions.
func (w *watch) tell(s state) {
	apps := slices.Collect(maps.Keys(w.named))
	if w.all {
		apps = append(slices.AppendSeq(apps, maps.Keys(s.apps)), fleet.AllApps)
	}
	for _, app := range apps {
		before, wasTold := w.told[app]
		if now := (told{s.apps[app], s.silent}); app != s.muted && (!wasTold || before != now) {
			w.told[app] = now
			w.tellApp(app, now)
		}
	}
	for _, trial := range s.trials[w.asked:] {
		w.send(trial.GetApp(), trial.GetRegion(), proto.CloneOf(trial))
	}
	w.asked = len(s.trials)
}

func (w *watch) tellApp(app string, now told) {
	synced := &routerv1.AppSynced{Complete: now.silent == ""}
	for _, region := range regions {
		if app == fleet.AllApps {
			break
		}
		coverage := &clusterv1.Coverage{Region: region, State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}
		if region == now.silent {
			coverage.State = clusterv1.CoverageState_COVERAGE_STATE_STALE
		}
		synced.Coverage = append(synced.Coverage, coverage)
		w.send(app, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Reset_{Reset_: &routerv1.RegionReset{}}})
		w.send(app, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Status{Status: &routerv1.RegionStatus{Coverage: coverage}}})
		for _, m := range machinesIn(now.machines, region) {
			w.send(app, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Machine{Machine: m}})
		}
		w.send(app, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Synced{Synced: &routerv1.RegionSynced{}}})
	}
	w.send(app, "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_AppSynced{AppSynced: synced}})
}

func machinesIn(all *[]Machine, region string) (out []*regionv1.Machine) {
	if all == nil {
		return nil
	}
	for _, m := range *all {
		if m.Region == region {
			out = append(out, m.Machine)
		}
	}
	return out
}

func (w *watch) send(app, region string, resp *routerv1.WatchResponse) {
	resp.App, resp.Region = app, region
	_ = w.stream.Send(resp) // if the client has gone, the requests end too
}
