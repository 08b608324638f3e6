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
	routertest.Eventually(t, "{Untested:[unused] Refused:[refused]} <nil>", func() string {
		result, err := e.checkApps(t.Context(), apps)
		return fmt.Sprintf("%+v %v", result, err)
	})
}
