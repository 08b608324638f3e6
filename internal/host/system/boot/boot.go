// Package boot tells one start of this host from the others.
package boot

import (
	"os"
	"strings"
)

// idFile contains the boot id. It is hidden from systemd units with ProcSubset=pid.
const idFile = "/proc/sys/kernel/random/boot_id"

// ID returns the kernel's boot id, or "" if it cannot be read.
func ID() string {
	text, _ := os.ReadFile(idFile)
	return strings.TrimSpace(string(text))
}

// ShortID returns the first 8 characters of ID, which are random.
func ShortID() string {
	id := ID()
	return id[:min(len(id), 8)]
}
