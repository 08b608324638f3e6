//go:build integration

package wrongapp

import "net/netip"

// The ports of a life's Docker lie below those that the kernel gives to other tests.
const (
	firstDockerPort = 21000
	portsOfPart     = 40 // more than a life needs between two starts
	firstParts      = 32 // a new host draws one of so many
	partsOfHost     = 64 // more than that, and all starts of a life
)

// docker hands out the random ports of a host, as Docker does with fresh ports: each start takes the next
// part of the range, and counts upward in it.
type docker struct {
	address    netip.Addr
	part, used int
}

// newDocker returns the Docker of a new host. One that has a dead host's address draws among other parts than
// that host. In a real fleet both may draw the same. Their ports then collide as fixed ports do, which lives have too.
func (l *life) newDocker(address netip.Addr) *docker {
	d := &docker{address: address, part: l.random.IntN(firstParts)}
	if l.lostHost {
		d.part += partsOfHost
	}
	return d
}

func (d *docker) restart() {
	d.part++
	d.used = 0
}

func (d *docker) nextSocket() netip.AddrPort {
	d.used++
	return netip.AddrPortFrom(d.address, uint16(firstDockerPort+d.part*portsOfPart+d.used))
}

// runContainer starts a machine at a port of Docker's choice.
func (l *life) runContainer(h *host, app, machine string) {
	socket := h.docker.nextSocket()
	l.end(socket) // it is free, unless ports are not fresh
	l.start(h, h.sources[0], route{app, machine, socket}).atDockersPort = true
}

// restartDocker restarts the containers at Docker's ports, in any order.
func (l *life) restartDocker(h *host) {
	h.sources[0].kill()
	var ran []*claim
	for _, c := range l.running(h) {
		if c.atDockersPort {
			l.end(c.socket)
			ran = append(ran, c)
		}
	}
	h.docker.restart()
	for _, c := range shuffle(l, ran) {
		l.runContainer(h, c.app, c.machine)
	}
	l.relist(h)
	h.sources[0].revive()
}

// checkDockersPorts fails if a route that a catalog has ever had leads to another app at a port of Docker's
// choice. So it also judges a proxy that has loaded nothing since.
func (l *life) checkDockersPorts() {
	for _, c := range l.claims {
		if c.ended || !c.atDockersPort {
			continue
		}
		for _, w := range l.witness {
			for _, r := range w.everHadAt(c.socket) {
				if r.app != c.app {
					l.t.Errorf("%s has had %v, and Docker has given that port to %v", w.name, r, c.route)
				}
			}
		}
	}
}
