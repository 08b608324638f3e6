package cli_test

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
)

func TestEventsKeepAlarmsAndActionsOverARestartOfTheRouter(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	g, _ := f.Global("g1")
	as, data := f.as(identity.Operator), t.TempDir()
	addRegion(t, "iad --generation 1-0000000000000007", words("--node "+g.GRPC, as...)...)
	w1 := f.workerWith("iad", "w1", func(c *region.Config) { c.Globals, c.HTTP = []string{g.GRPC}, "127.0.0.1:0" })
	w2 := f.workerWith("iad", "w2", func(c *region.Config) { c.Seeds, c.Gateway = []string{w1.gossip}, false })
	startRouter := func() (flags []string, stop func()) {
		r, err := router.New(t.Context(), router.Config{
			Fleet: "acme", Node: "r1", Data: data, Identity: f.Source(identity.ID{Role: identity.Router, Name: "r1"}),
			GRPC: "127.0.0.1:0", Globals: []string{g.GRPC}, Version: "test",
		})
		if err != nil {
			t.Fatal(err)
		}
		return append([]string{"--router", r.Addresses().GRPC}, as...), f.Go(r.Run)
	}
	flags, stop := startRouter()
	has := func(lines ...string) func(outcome) bool {
		return func(o outcome) bool {
			run(t, "", words("top --once", flags...)...) // an idle router looks only every 15 s
			return !slices.ContainsFunc(lines, func(l string) bool { return len(regexp.MustCompile(`(?m)^\S+ `+l).FindAllString(o.out, -1)) != 1 })
		}
	}
	once(t, ok, words("worker drain --socket "+w2.socket)...)
	want := []string{`  me added region iad \(through g1\)`, `  local drained worker iad/w2`}
	comesTo(t, has(want...), words("events", flags...)...)

	w2.says("publish m1 --app web --address 10.0.0.1", 0)
	w2.says("reconcile -f -", exit.Failed) // an empty list is refused, which is an alarm
	want = append(want, `! Machine list rejected`)
	comesTo(t, has(want...), words("events", flags...)...)
	w2.stop()
	comesTo(t, hasLost("w1", "w2"), words("status -o json --socket "+w1.socket)...)
	once(t, ok, words("worker evict w2 --allow-shrink --node "+w1.grpc, as...)...)
	want = append(want, `  me evicted worker iad/w2 \(through iad/w1\)`, `  cleared: Machine list rejected`)
	comesTo(t, has(want...), words("events", flags...)...)

	stop()
	resp, err := http.Post("http://"+w1.http+"/api/v1/worker", "application/json", strings.NewReader(`{"draining": true, "only_draining": true}`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	flags, _ = startRouter()
	want = append(want, `  http drained worker iad/w1`, `  router r1 started; it was down since`)
	got := comesTo(t, has(want...), words("events --since 1h", flags...)...)
	if !strings.Contains(got.err, "the router's history begins at") {
		t.Errorf("it does not say that it knows less than an hour: %v", got)
	}
}
