package bootstrap

import (
	"os"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// hadFleet reports whether anything shows that the fleet has run before, although its global node has
// no issuing key. A given CA does, unless it may just have come from 'tls init'. If that guess is wrong,
// the global node finds out when the first old region reports.
func (h *first) hadFleet() bool {
	if h.NewAuthority || slices.Contains(h.Layout.Roles(), config.RoleRouter) { // a router joins only once there is a key
		return true
	}
	given, err := os.Stat(h.Authority)
	if err != nil {
		return false
	}
	if all, err := client.ReadContexts(); err == nil && len(all.Contexts[h.Fleet].Router) > 0 {
		return true
	}
	return !given.IsDir() || time.Since(h.authorityMade()) > newFor
}
