package endpoint

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// IsAsleep reports whether a proxy may wake a machine: it sleeps, and would get traffic once it has
// started. Such a machine is no candidate. m may be nil.
func IsAsleep(m *regionv1.Machine) bool {
	if !m.GetCurrent() || !claim.Sleeps(m) || m.GetExpired() || evidence.IsGone(m) {
		return false
	}
	weight, _ := trait.Traffic(m.GetMetadata())
	return weight > 0
}
