package xds_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var weighing = routertest.Weighing

func TestEnvoyGetsWeightsOfEndpointsAndGRPCThoseOfLocalities(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1", weighing(5)), healthy("iad", "b", "10.0.0.2"),
		healthy("iad", "c", "10.0.0.3", weighing(5)), healthy("iad", "d", "10.0.0.4", weighing(0)))
	f := start(t, r, false, "web")
	for agent, want := range map[string]string{
		"envoy":   "web: 0/iad 10.0.0.1:80*5 10.0.0.2:80 10.0.0.3:80*5",
		"gRPC Go": "web: 0/iad/weight-5*10 10.0.0.1:80*5 10.0.0.3:80*5 0/iad 10.0.0.2:80",
	} {
		c := f.connect(agent)
		c.ask(endpoints, "web")
		c.expect(endpoints, want)
	}
}

func TestPlainTagsAreClustersAndNoRegionPushesOutThoseOfAnother(t *testing.T) {
	var flood []string
	for i := range 128 {
		flood = append(flood, fmt.Sprint("a", i))
	}
	admin := routertest.Serving(&regionv1.Service{Name: "admin", Port: 81})
	r := routertest.Start(t)
	r.Set("web",
		healthy("iad", "a", "10.0.0.1", weighing(1, "Blue", "blue", "rule=Host(`a`)", "a b", "a/b")),
		healthy("iad", "b", "10.0.0.2", weighing(1, "green"), admin, routertest.Failing),
		healthy("ams", "c", "10.0.0.3", weighing(1, flood...)),
		healthy("ams", "d", "10.0.0.4", weighing(1, flood[9:]...)))
	c := start(t, r, false, "web").connect("envoy")
	c.ask(clusters)
	_, got := c.next()
	if !strings.HasPrefix(got, "web; web+a") || !strings.HasSuffix(got, "; web+blue; web+green/admin; web/admin") ||
		strings.Count(got, "web+a") != 32 {
		t.Error(got)
	}
}
