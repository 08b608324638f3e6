package global_test

import (
	"fmt"
	"testing"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// lookup returns the class of an app in a region, according to a node.
func (w *world) lookup(n *running, app, region string) (uint32, error) {
	out, err := globalv1.NewDirectoryServiceClient(w.operator(n)).Lookup(w.t.Context(), &globalv1.LookupRequest{App: app})
	if err != nil {
		return 0, err
	}
	for _, f := range out.GetRegions() {
		if f.GetRegion() == region {
			return f.GetClass(), nil
		}
	}
	return 0, nil
}

func (w *world) wantClass(nodes []*running, app, region string, want uint32) {
	w.t.Helper()
	for _, n := range nodes {
		eventually(w.t, fmt.Sprintf("%s shows %s in %s as %d", n.name, app, region, want), func() error {
			got, err := w.lookup(n, app, region)
			if err == nil && got != want {
				err = fmt.Errorf("class %d", got)
			}
			return err
		})
	}
}

// wantApps waits until a node shows n apps of a region.
func (w *world) wantApps(node *running, region string, n int) {
	w.t.Helper()
	eventually(w.t, fmt.Sprintf("%s has %d apps of %s", node.name, n, region), func() error {
		out, err := globalv1.NewDirectoryServiceClient(w.operator(node)).ListRegions(w.t.Context(), &globalv1.ListRegionsRequest{})
		for _, r := range out.GetRegions() {
			if r.GetRegion() == region && int(r.GetApps()) == n {
				return nil
			}
		}
		return fmt.Errorf("it has %v, %v", out.GetRegions(), err)
	})
}

func TestAReportAtOneNodeReachesAll(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	nodes := w.trio()
	w.addRegion(nodes[0], "iad")
	g := w.report(nodes[0], "iad", "iad-1", nil)
	g.presence(g.record("web", 3, nowMs()), g.record("db", 1, nowMs()))
	if got := g.accepted(); got != 2 {
		t.Fatalf("%d accepted, want 2", got)
	}
	w.wantClass(nodes, "web", "iad", 3)
	w.wantClass(nodes, "db", "iad", 1)
	w.wantClass(nodes, "none", "iad", 0)
}
