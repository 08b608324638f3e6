package configcheck

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/host/system/firewall"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/exposure"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// checkFirewall returns an error if the worker daemon of this host would close ports that somebody may rely on.
func checkFirewall(ctx context.Context, f *config.Worker, path string) error {
	if f.Socket != worker.DefaultSocket || isMissing(firewall.Script) {
		return nil
	}
	address := f.Address
	if address == "" {
		node, err := config.Load(config.RoleRegion, filepath.Join(filepath.Dir(path), "region.toml"))
		if err != nil {
			return nil // the file is checked on another host
		}
		grpc := node.(*config.Region).GRPC
		address, _, _ = net.SplitHostPort(cmp.Or(grpc.Advertise, grpc.Listen))
	}
	if err := exposure.CheckRestart(ctx, f, address, firewall.Saved); err != nil {
		return fmt.Errorf("this file is well-formed, but do not restart the worker daemon yet: %w", err)
	}
	return nil
}
