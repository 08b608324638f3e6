// Package alarm turns the findings of the engine into alarms. The engine knows nothing of the
// table of troubles, and region nodes and global nodes both run it.
package alarm

import (
	"fmt"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/quic"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

// OfMesh returns the alarms about peers of another version and about the host's UDP buffer.
func OfMesh(m *quic.Mesh) (out trouble.Alarms) {
	var names []string
	for _, node := range m.OtherVersions() {
		names = append(names, strconv.Quote(string(node)))
	}
	if len(names) > 0 {
		out.Raise(trouble.VersionsApart, trouble.Args{"nodes": trouble.JoinNames(names)})
	}
	if size := m.SmallBuffer(); size > 0 {
		out.Raise(trouble.BufferSmall, trouble.Args{"size": fmt.Sprintf("%d KiB", size>>10), "bytes": strconv.Itoa(quic.WantBuffer)})
	}
	return out
}

// OfCheckpoints returns the alarms about a node's checkpoints.
func OfCheckpoints(s checkpoint.Status) (out trouble.Alarms) {
	raise := func(cause trouble.Cause, detail string) {
		if detail != "" {
			out.Raise(cause, trouble.Args{"detail": detail, "storage": s.To})
		}
	}
	raise(trouble.CheckpointsFail, s.Trouble)
	raise(trouble.CheckpointUnread, s.Unread)
	raise(trouble.CheckpointUnsound, s.Unsound)
	return out
}
