package edge

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func TestACheckNamesTheAppsThatNoOutputHasLoadedAndThoseThatATemplateRefuses(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	apps := []string{"filed", "pooled", "refused", "unused"}
	for i, app := range apps {
		r.Set(app, routertest.Healthy("iad", "a", fmt.Sprint("10.0.0.", i+1)))
	}
	r.Mute("unanswered")
	from := filepath.Join(t.TempDir(), "from")
	if err := os.WriteFile(from, []byte(`{{endpoints "filed"}} {{endpoints "refused"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	e, err := New(Config{
		Identity: r.Client, Routers: []string{r.Addr}, Apps: []string{"*"}, XDS: "127.0.0.1:0",
		Templates: []template.Spec{{From: from, To: from + ".out", Check: "! grep -F 10.0.0.3 {}"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	routertest.Run(t, e.Run)
	routertest.Eventually(t, nil, e.Ready)
	p := pooltest.Connect(t, e.Addresses().XDS, &poolv1.WatchPoolsRequest{Canary: true, AddPools: []string{"pooled", "refused"}})
	go func() {
		for msg, err := p.Stream.Recv(); err == nil; msg, err = p.Stream.Recv() {
			_ = p.Stream.Send(&poolv1.WatchPoolsRequest{Answer: &poolv1.Answer{Check: msg.GetCheck().GetId()}}) // Recv reports a broken stream
		}
	}()
	routertest.Eventually(t, "{Died:false Untested:[unused] Refused:[{Region:iad App:refused} {Region: App:unanswered}]} <nil>", func() string {
		result, err := e.checkApps(t.Context(), append(apps, "unanswered"))
		return fmt.Sprintf("%+v %v", result, err)
	})
}

func TestACrashOfAPoolClientIsADeathOnce(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	e, err := New(Config{Identity: r.Client, Routers: []string{r.Addr}, XDS: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	routertest.Run(t, e.xds.Run) // without the catalog, whose own check would take the crash
	p := pooltest.Connect(t, e.Addresses().XDS, &poolv1.WatchPoolsRequest{Canary: true})
	routertest.Eventually(t, true, e.pools.HasClients)
	p.Disconnect()
	routertest.Eventually(t, false, e.pools.HasClients)
	for _, want := range []bool{true, false} {
		if result, err := e.checkApps(t.Context(), nil); result.Died != want || (err != nil) != want {
			t.Errorf("got %+v, %v; want a death: %t", result, err, want)
		}
	}
}
