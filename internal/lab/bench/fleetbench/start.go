package fleetbench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

// starter starts a cluster whose agents have their rows of the table items. r.Release stops it.
type starter func(ctx context.Context, r *bench.Run, nodes int) (*cluster, error)

// schemaDir returns a directory with the schema of the table items.
func schemaDir(r *bench.Run) (string, error) {
	dir, err := r.MemoryDir(1 << 20)
	if err != nil {
		return "", err
	}
	const items = `CREATE TABLE items (worker TEXT NOT NULL, id INTEGER NOT NULL,
		n INTEGER NOT NULL DEFAULT 0, doc TEXT NOT NULL DEFAULT '', PRIMARY KEY (worker, id));`
	return dir, os.WriteFile(filepath.Join(dir, "items.sql"), []byte("-- firebreak: owned by worker\n"+items+"\n"), 0o600)
}

// openRegion prepares a region with the table items, without the other tiers.
func openRegion(ctx context.Context, r *bench.Run, nodes int) (processes, error) {
	schema, err := schemaDir(r)
	if err != nil {
		return processes{}, err
	}
	return open(ctx, r, real.Config{Spec: devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: nodes}, Schema: schema})
}

// startRegion is the starter for Firebreak.
func startRegion(ctx context.Context, r *bench.Run, nodes int) (*cluster, error) {
	f, err := openRegion(ctx, r, nodes)
	if err != nil {
		return nil, err
	}
	if err := f.StartAll(ctx); err != nil {
		return nil, err
	}
	c := newCluster(f.Plan().In("iad")...)
	c.pids, c.database = f.PIDs(), f.DB(f.Plan().Nodes[0])
	return c, c.fill(ctx)
}

// incumbentConfig has Corrosion's defaults, but no TLS.
const incumbentConfig = `[db]
path = %q
schema_paths = [%q]
[gossip]
addr = %q
client_addr = "127.0.0.1:0"
bootstrap = %s
plaintext = true
[api]
addr = %q
[admin]
path = %q
`

// startIncumbent is the starter for Corrosion.
func startIncumbent(ctx context.Context, r *bench.Run, nodes int) (*cluster, error) {
	schema, err := schemaDir(r)
	if err != nil {
		return nil, err
	}
	c, gossip := newCluster(), []string{}
	for i := range nodes {
		own, err := r.MemoryDir(needed / uint64(nodes))
		if err != nil {
			return nil, err
		}
		addr, err := loopback.Free()
		if err != nil {
			return nil, err
		}
		api, err := loopback.Free()
		if err != nil {
			return nil, err
		}
		seeds, err := json.Marshal(gossip[:min(i, 3)])
		if err != nil {
			return nil, err
		}
		gossip = append(gossip, addr)
		config := fmt.Appendf(nil, incumbentConfig, own+"/db", schema, addr, seeds, api, own+"/admin")
		if err := os.WriteFile(own+"/config.toml", config, 0o600); err != nil {
			return nil, err
		}
		cmd := exec.Command(r.Incumbent, "-c", own+"/config.toml", "agent")
		if err := startProcess(r, cmd); err != nil {
			return nil, err
		}
		c.database = cmp.Or(c.database, own+"/db")
		c.pids, c.agents = append(c.pids, cmd.Process.Pid), append(c.agents, agent{fmt.Sprint("n", i), api})
	}
	return c, c.fill(ctx)
}
