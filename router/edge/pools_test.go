package edge_test

import (
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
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
