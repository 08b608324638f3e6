package real

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
)

// Ports lie below the range from which the kernel takes the ports of outgoing connections.
// Otherwise a connection could get a port after its release and before its node opens it.
const (
	lowestPort = 20_000
	highest    = 32_000 // if the kernel does not say where its range begins
)

const loopback = "127.0.0.1"

// ports reserves the ports of a fleet. A listener holds each port until its node starts. A claim
// keeps other fleets away from the port while the node starts or is down.
type ports struct {
	mu     sync.Mutex
	held   map[string]io.Closer // the listeners, by "udp:address" or "tcp:address"
	claims []io.Closer
	next   int
}

func newPorts() *ports {
	return &ports{held: map[string]io.Closer{}, next: rand.IntN(firstEphemeral() - lowestPort)}
}

func firstEphemeral() int {
	b, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil {
		return highest
	}
	first, err := strconv.Atoi(strings.Fields(string(b) + " ")[0])
	if err != nil || first < lowestPort+5_000 {
		return highest
	}
	return first
}

// assign gives every address of the nodes a port and holds it. An address keeps its former
// port if that is free.
func (p *ports) assign(nodes []devfleet.Node) error {
	for i := range nodes {
		n := &nodes[i]
		networks := map[*string]string{&n.GRPC: "tcp", &n.Admin: "tcp"}
		if n.Role != devfleet.Router {
			networks[&n.Gossip] = "udp"
		}
		if n.Role != devfleet.Global {
			networks[&n.HTTP] = "tcp"
			networks[&n.Postgres] = "tcp"
		}
		for addr, network := range networks {
			var err error
			if *addr, err = p.take(network, *addr); err != nil {
				p.releaseAll()
				return fmt.Errorf("allocate ports for node %v: %w", *n, err)
			}
		}
	}
	return nil
}

func (p *ports) take(network, former string) (string, error) {
	if former != "" && p.hold(network, former) == nil {
		return former, nil
	}
	size := firstEphemeral() - lowestPort
	var err error
	for range size {
		addr := net.JoinHostPort(loopback, strconv.Itoa(lowestPort+p.next%size))
		p.next++
		if err = p.hold(network, addr); err == nil {
			return addr, nil
		}
	}
	return "", fmt.Errorf("no free %s port: %w", network, err)
}

func (p *ports) hold(network, addr string) error {
	// A claim is an abstract socket. Like a port, it belongs to the network namespace, and ends
	// with its process.
	key := network + ":" + addr
	claim, err := net.Listen("unix", "@firebreak-lab/"+key)
	if err != nil {
		return err
	}
	var c io.Closer
	if network == "udp" {
		c, err = net.ListenPacket(network, addr)
	} else {
		c, err = net.Listen(network, addr)
	}
	if err != nil {
		claim.Close()
		return err
	}
	p.held[key], p.claims = c, append(p.claims, claim)
	return nil
}

// FreeAddress returns host:port on 127.0.0.1 where nobody listens for TCP: preferred if that
// is free.
func FreeAddress(preferred string) (string, error) {
	p := newPorts()
	defer p.releaseAll()
	return p.take("tcp", preferred)
}

// release closes the listeners on a node's ports, just before the node opens them.
func (p *ports) release(n devfleet.Node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, key := range []string{"udp:" + n.Gossip, "tcp:" + n.GRPC, "tcp:" + n.Admin, "tcp:" + n.HTTP, "tcp:" + n.Postgres} {
		if c := p.held[key]; c != nil {
			c.Close() // a listener that nobody used
			delete(p.held, key)
		}
	}
}

func (p *ports) releaseAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, c := range p.held {
		c.Close()
		delete(p.held, key)
	}
	for _, c := range p.claims {
		c.Close()
	}
	p.claims = nil
}
