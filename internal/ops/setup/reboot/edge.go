package reboot

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/host/system/boot"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge"
)

// BeforeProxy waits until the edge of an edge.toml has rendered fresh state in this boot. The edge need not
// run yet. BeforeProxy returns one sentence for the log.
func BeforeProxy(ctx context.Context, edgeFile string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, BootWithin)
	defer cancel()
	f, err := config.Load(config.RoleEdge, edgeFile)
	if err != nil {
		return "", fmt.Errorf("find the edge's data: %w", err)
	}
	data := f.Shared().Data
	if len(f.(*config.Edge).Templates) == 0 || data == "" {
		return "the edge has no template or no data directory, so the proxy does not wait", nil
	}
	for id := boot.ID(); edge.RenderedBoot(data) != id; {
		if backoff.Wait(ctx, askEvery) != nil {
			return "", fmt.Errorf("the proxy may start with old addresses: waited %v for the edge to render fresh state", BootWithin)
		}
	}
	return "the edge has rendered fresh state", nil
}
