package docker

import (
	"fmt"
	"os"
	"slices"
	"time"
)

// partFile is where the package's script fresh-ports notes the ports that it has given to Docker's last start.
const partFile = "/run/firebreak-ports.part"

// part is the range from which this start of Docker should take its random ports.
type part struct {
	first, last uint16    // both zero if the script has not run in this boot, or has failed
	since       time.Time // zero on a host without the script
}

func readPart(file string) (p part) {
	info, err := os.Stat(file)
	if err != nil {
		return part{}
	}
	text, _ := os.ReadFile(file) // what cannot be read has no port
	if _, err := fmt.Sscan(string(text), &p.first, &p.last); err != nil {
		p = part{}
	}
	p.since = info.ModTime()
	return p
}

// hasReusedPort reports whether Docker has picked a port for the container outside of its part. With
// live-restore, a container that is older than the part keeps its port.
func (c *container) hasReusedPort() bool {
	if c.podman || c.part.since.IsZero() || c.State.StartedAt.Before(c.part.since) {
		return false
	}
	return slices.ContainsFunc(c.bindings(), func(b binding) bool {
		inPart := c.part.first <= b.host.Port() && b.host.Port() <= c.part.last
		return b.public() && !b.direct() && !inPart && !c.hasFixedPort(b.inside)
	})
}

// hasFixedPort reports whether the user has chosen the host's port, or a range for it.
func (c *container) hasFixedPort(inside port) bool {
	asked := c.HostConfig.PortBindings[fmt.Sprint(inside.number, "/", inside.protocol)]
	return slices.ContainsFunc(asked, func(a struct{ HostPort string }) bool { return a.HostPort != "" && a.HostPort != "0" })
}
