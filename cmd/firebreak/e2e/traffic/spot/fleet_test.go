//go:build integration

package spot

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

const region = "iad"

// world is what outlives the hosts: a global node, a router, and an edge with nginx.
type world struct {
	*harness.Fleet
	t         *testing.T
	token     string   // for the hosts
	joinFlags []string // further ones
	proxy     string   // the address of nginx
	proxyFile string   // which the edge writes
}

func newWorld(t *testing.T) *world {
	if _, err := realproxy.Nginx.Program(); err != nil {
		need.Missing(t, "%v", err)
	}
	w := &world{Fleet: harness.New(t), t: t}
	w.Program = harness.Build(t, "cmd/firebreak", "-X="+timescale.Symbol+"=30")
	// The shutdown hook asks systemd whether the host shuts down.
	harness.Check(t, os.WriteFile(filepath.Join(w.Dir, "systemctl"), []byte("#!/bin/sh\necho stopping\n"), 0o755))
	w.AddHost("first").Init(t)
	w.token = w.Operator.Token(t, "--region", region, "--short-lived", "--uses", "100")
	return w
}

func (w *world) startEdge() {
	edge := w.AddHost("edge")
	edge.Prepare(w.t, w.Operator.Token(w.t, "--role", "edge", "--region", region))
	w.proxy = edge.IP + ":8080"
	templates, stop, err := realproxy.StartBeside(w.t.Context(), edge.Dir, nil, map[realproxy.Kind]string{realproxy.Nginx: w.proxy})
	harness.Check(w.t, err)
	w.t.Cleanup(stop)
	w.proxyFile = templates[0].To
	edge.ListApps(w.t, "*")
	edge.AddTemplates(w.t, templates...)
	w.t.Cleanup(edge.KillAll) // before nginx stops
	edge.Start(w.t, "edge")
}
