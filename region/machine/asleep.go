package machine

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Sleeps reports whether a machine's daemon has put it to sleep. It is claim.Sleeps for a row.
func Sleeps(m table.Machine) bool { return m.State == claim.Stopping && trait.Asleep(m.Metadata) }
