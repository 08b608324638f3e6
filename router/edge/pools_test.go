package edge_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/edge"
)

func TestAnEdgeServesItsSavedPoolsAndRoutesWithoutARouter(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	m := routertest.Healthy("iad", "a", "10.0.0.1")
	m.Metadata = `{"firebreak":{"routes":["shop.test"]}}`
	r.Set("shop", m)
	r.Set("db", routertest.Healthy("ams", "b", "10.0.0.2"))
	cfg := config(t, r)
	cfg.XDS = "127.0.0.1:0"
	cfg.Pools = edge.Pools{Socket: filepath.Join(shortdir.New(t), "pools.sock"), Routes: true}
	await := func(target string) {
		p := pooltest.Connect(t, target, &poolv1.WatchPoolsRequest{Routes: true, AddPools: []string{"db"}})
		p.Until(func() bool {
			return p.Pools["db"].String() == "10.0.0.2:80" && p.Pools[p.Match("shop.test", "/").GetPool()].String() == "10.0.0.1:80"
		})
	}
	e, stop := run(t, cfg)
	await(e.Addresses().XDS)
	stop()
	r.Stop()
	run(t, cfg)
	await("unix:" + cfg.Pools.Socket)
}

func TestAProxyThatCrashesOnAChangeFailsTheCheck(t *testing.T) {
	t.Parallel()
	r := routertest.StartScripted(t)
	cfg := config(t, r)
	cfg.Apps = []string{"web"}
	cfg.Pools.Socket = filepath.Join(shortdir.New(t), "pools.sock")
	run(t, cfg)
	stream := r.Accept()
	if answer := stream.Next().GetAnswer(); !answer.GetUnchecked() {
		t.Fatalf("without a proxy: %v", answer)
	}
	p := pooltest.Connect(t, "unix:"+cfg.Pools.Socket, &poolv1.WatchPoolsRequest{Client: "p1", Canary: true, AddPools: []string{"web"}})
	if answer := stream.Next().GetAnswer(); answer.GetUnchecked() {
		t.Fatalf("with a canary: %v", answer)
	}
	m := routertest.Healthy("iad", "a", "10.0.0.1").Machine
	stream.Send(
		&routerv1.WatchResponse{App: "web", Region: "iad", OnTrial: true, Event: &routerv1.WatchResponse_Machine{Machine: m}},
		&routerv1.WatchResponse{App: "web", Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{Complete: true}}},
		routertest.BatchEnd(1),
	)
	check := p.NextCheck()
	if !slices.Equal(check.GetPools(), []string{"web"}) || p.Pools["web"].String() != "10.0.0.1:80" {
		t.Fatalf("check %v of %v", check, p.Pools)
	}
	p.Disconnect()
	if answer := stream.Next().GetAnswer(); answer.GetUnchecked() || !strings.Contains(answer.GetFailure(), "may have crashed") {
		t.Errorf("after the crash: %v", answer)
	}
}
