package realproxy

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// StartBeside starts only proxies, for an edge that the caller runs with the ports that join gives
// it. prefix comes before each command, and enters the edge's network namespace. The edge needs the
// returned templates.
func StartBeside(ctx context.Context, dir string, prefix []string, listen map[Kind]string) (_ []config.Template, stop func(), _ error) {
	h := &Host{Dir: dir, DNS: "127.0.0.1:7753", XDS: "127.0.0.1:7701", cfg: Config{Proxies: listen}, prefix: prefix}
	for _, kind := range slices.Sorted(maps.Keys(listen)) {
		templates, err := h.startProxy(ctx, kind)
		if err != nil {
			h.Close()
			return nil, nil, fmt.Errorf("start %s: %w", kind, err)
		}
		h.templates = append(h.templates, templates...)
	}
	return h.templates, h.Close, nil
}
