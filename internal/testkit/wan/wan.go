// Package wan is a wide-area network for unmodified programs. Each host is a network namespace. A
// bridge connects the hosts of one site. This process carries the packets between sites through
// TUN devices, and delays or drops them, because many kernels lack netem.
//
// It needs root, ip and nsenter. No packet can leave the namespaces, and they end with their last
// process.
package wan

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Device must exist.
const Device = "/dev/net/tun"

// maxInFlight bounds the packets on their way from one site. The kernel queues or drops further ones.
const maxInFlight = 4096

// Network is a set of sites. Not safe for concurrent use.
type Network struct {
	Sites []*Site // site i has the addresses 10.i.0.0/24

	delay    time.Duration // one way
	carrying sync.WaitGroup
}

// Site is a set of hosts with no delay between them.
type Site struct {
	number  int
	gateway *Host
	uplink  *os.File
	hosts   []*Host

	cut     atomic.Bool
	fault   atomic.Pointer[Fault] // never nil
	sent    atomic.Int64          // bytes
	dropped atomic.Int64          // packets
	idleAt  time.Time             // when the uplink has sent its queue; owned by receive
}

// Open makes sites without hosts, and carries their packets until Close.
func Open(sites int, roundTrip time.Duration) (*Network, error) {
	n := &Network{delay: roundTrip / 2}
	for i := range sites {
		s := &Site{number: i}
		s.Impair(Fault{})
		n.Sites = append(n.Sites, s)
		if err := s.open(); err != nil {
			n.Close()
			return nil, fmt.Errorf("open site %d: %w", i, err)
		}
	}
	for _, s := range n.Sites {
		packets := make(chan packet, maxInFlight)
		n.carrying.Go(func() { n.receive(s, packets) })
		n.carrying.Go(func() { deliver(packets) })
	}
	return n, nil
}

// Close disconnects the sites, and releases all namespaces.
func (n *Network) Close() {
	for _, s := range n.Sites {
		_ = s.uplink.Close() // nil after a failed Open
		for _, h := range s.hosts {
			_ = h.namespace.Close() // read-only
		}
	}
	n.carrying.Wait()
}

func (s *Site) open() (err error) {
	s.gateway, err = s.newHost()
	if err != nil {
		return err
	}
	err = s.gateway.Do(func() error {
		return errors.Join(s.openUplink(), os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0))
	})
	if err != nil {
		return err
	}
	return s.gateway.Configure(
		"link add name lan address 02:77:00:00:00:01 up type bridge", "address add "+s.gateway.IP+"/24 dev lan",
		"link set dev wan txqueuelen 10000 up", "route add default dev wan",
	)
}

func (s *Site) openUplink() error {
	request, err := unix.NewIfreq("wan")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open(Device, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", Device, err)
	}
	err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	s.uplink = os.NewFile(uintptr(fd), Device)
	return err
}

// AddHost adds a host with the site's next address.
func (s *Site) AddHost() (*Host, error) {
	h, err := s.newHost()
	if err != nil {
		return nil, err
	}
	cable := fmt.Sprintf("link add name host%d master lan up type veth peer name eth0 netns %s", len(s.hosts), h.path())
	if err := s.gateway.Configure(cable); err != nil {
		return nil, err
	}
	return h, h.Configure("link set lo up", "link set eth0 up", "address add "+h.IP+"/24 dev eth0", "route add default via "+s.gateway.IP)
}

func (s *Site) newHost() (*Host, error) {
	namespace, err := newNamespace()
	if err != nil {
		return nil, fmt.Errorf("make a network namespace: %w", err)
	}
	h := &Host{IP: fmt.Sprintf("10.%d.0.%d", s.number, len(s.hosts)+1), namespace: namespace}
	s.hosts = append(s.hosts, h)
	return h, nil
}

// Cut drops all packets to and from the site until Heal. To other sites, it has lost power.
func (s *Site) Cut() { s.cut.Store(true) }

// Heal ends a Cut.
func (s *Site) Heal() { s.cut.Store(false) }

type packet struct {
	to   *Site
	due  time.Time
	data []byte
}

// receive routes the IPv4 packets that leave a site.
func (n *Network) receive(from *Site, packets chan<- packet) {
	defer close(packets)
	buf := make([]byte, 1<<16)
	for {
		size, err := from.uplink.Read(buf)
		if err != nil {
			return
		}
		version := buf[0] >> 4
		source := buf[12:16]
		destination := buf[16:20]
		if version != 4 || destination[0] != 10 || int(destination[1]) >= len(n.Sites) {
			continue
		}
		to := n.Sites[destination[1]]
		if from.drops(destination, size) || to.drops(source, size) {
			continue
		}
		if sent, ok := from.send(size, time.Now()); ok {
			packets <- packet{to, sent.Add(n.delay), bytes.Clone(buf[:size])}
		}
	}
}

func deliver(packets <-chan packet) {
	for p := range packets {
		if early := time.Until(p.due); early > 0 { // a timer for each late packet would prolong a backlog
			_ = backoff.Wait(context.Background(), early) // fails only if the context ends
		}
		_, _ = p.to.uplink.Write(p.data) // fails after Close
	}
}
