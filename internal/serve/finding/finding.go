// Package finding turns the engine's problems into findings. The engine knows nothing of the
// table of alarms, and region nodes and global nodes both run it.
package finding

import (
	"fmt"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// OfMesh returns the findings about peers of another version and about the host's UDP buffer.
func OfMesh(m *gossip.Mesh) (out alarm.Findings) {
	var names []string
	for _, node := range m.OtherVersions() {
		names = append(names, strconv.Quote(string(node)))
	}
	if len(names) > 0 {
		out.Raise(alarm.VersionsApart, alarm.Args{"nodes": alarm.JoinNames(names)})
	}
	if size := m.SmallBuffer(); size > 0 {
		out.Raise(alarm.BufferSmall, alarm.Args{"size": fmt.Sprintf("%d KiB", size>>10), "bytes": strconv.Itoa(gossip.WantBuffer)})
	}
	return out
}

// OfCheckpoints returns the findings about a node's checkpoints.
func OfCheckpoints(s checkpoint.Status) (out alarm.Findings) {
	raise := func(cause alarm.Cause, detail string) {
		if detail != "" {
			out.Raise(cause, alarm.Args{"detail": detail, "storage": s.To})
		}
	}
	if s.Paused {
		raise(alarm.CheckpointsPaused, s.Failure)
	} else {
		raise(alarm.CheckpointsFail, s.Failure)
	}
	raise(alarm.CheckpointsLost, s.Lost)
	raise(alarm.CheckpointUnread, s.Unread)
	raise(alarm.CheckpointUnsound, s.Unsound)
	return out
}
