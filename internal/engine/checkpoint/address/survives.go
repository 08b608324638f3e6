package address

import "github.com/firebreak-dev/firebreak/internal/host/system/mount"

// The largest loss after which checkpoints at an address still exist.
const (
	Nothing = "nothing" // the checkpoints are on the disk of the database
	Disk    = "disk"    // the checkpoints are on another disk of the same host
	Host    = "host"    // the checkpoints are in object storage or on another host
)

// Survives returns the largest loss after which the checkpoints still exist:
// Nothing, Disk or Host. database is the path of the database. The result is ""
// if it is unknown. Survives may hang if a file system hangs.
func (a Address) Survives(database string) string {
	if a.Remote() {
		return Host
	}
	to, err := mount.Of(a.Dir)
	if err != nil {
		return ""
	}
	if to.Network() {
		return Host
	}
	if from, err := mount.Of(database); err == nil && mount.SeparateDisks(from, to) {
		return Disk
	}
	return Nothing
}
