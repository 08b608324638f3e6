package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// Config configures a Mesh.
type Config struct {
	Identity   *identity.Source // certificate of this node; required
	Fleet      string           // must match the certificate
	Cluster    string           // "global" or "region/<name>"; must match the certificate
	Generation Generation       // nodes of different generations refuse each other
	Node       record.Node      // must be the name in the certificate
	Boot, Bits uint64           // incarnation of this node
	Locality   string           // may be empty
	Gateway    string           // host:port of this node's gRPC; empty if it is no gateway
	Version    string           // of the program, for the status of peers; may be empty

	Bind      string         // host:port of the UDP port; port 0 picks one
	Advertise string         // host:port that peers dial; empty means Bind, which must then have an address
	Conn      net.PacketConn // socket to use, which Mesh closes; nil opens Bind

	Seeds     []string // host:port of nodes to join through
	PeersFile string   // file that keeps the known peers over restarts; empty for none

	ProbeInterval time.Duration // between two probes of this node; zero means the default of the cluster

	Denied  func(record.Node) bool // reports whether connections with a node are denied; checked every few seconds; nil denies none
	Logger  *slog.Logger           // nil discards
	Metrics prometheus.Registerer  // nil leaves metrics unregistered

	// Evicted reports whether a boot of a node was evicted. The mesh then forgets the node, until it
	// connects again. It may be nil.
	Evicted func(node record.Node, boot uint64) bool

	// LearnedSeeds may change while the mesh runs. Unless it is nil, it replaces Seeds once
	// the node has met a peer.
	LearnedSeeds network.Addresses

	// WrapMembers returns the transport that memberlist uses in place of the given one. A benchmark
	// uses it to connect many meshes in memory. It is nil in production.
	WrapMembers func(memberlist.NodeAwareTransport) memberlist.NodeAwareTransport
}

// Generation identifies one life of a cluster.
type Generation struct {
	Number, Bits uint64
}

// String returns the format of configuration files, such as "1-00000000deadbeef".
func (g Generation) String() string { return fmt.Sprintf("%d-%016x", g.Number, g.Bits) }

// ParseGeneration parses the result of String.
func ParseGeneration(s string) (Generation, error) {
	number, bits, ok := strings.Cut(s, "-")
	n, err1 := strconv.ParseUint(number, 10, 64)
	b, err2 := strconv.ParseUint(bits, 16, 64)
	g := Generation{n, b}
	if !ok || err1 != nil || err2 != nil || g.String() != s {
		return Generation{}, fmt.Errorf("generation %q: want a number, a dash and 16 lower-case hex digits", s)
	}
	return g, nil
}

func (c Config) validate() error {
	var errs []error
	if c.Identity == nil {
		return errors.New("a certificate is required")
	}
	id := c.Identity.ID()
	if err := identity.SameCluster(c.Fleet, c.Cluster)(id); err != nil {
		errs = append(errs, fmt.Errorf("certificate %v does not match this node's configuration: %w", id, err))
	}
	if id.Name != string(c.Node) {
		errs = append(errs, fmt.Errorf("certificate %v was not issued for node %q", id, c.Node))
	}
	if c.Locality != "" {
		errs = append(errs, fleet.CheckLocality(c.Locality))
	}
	if c.Boot == 0 {
		errs = append(errs, errors.New("the boot number must not be zero (it rises with each start of the node)"))
	}
	if len(c.Gateway) > maxHostPort {
		errs = append(errs, fmt.Errorf("gateway address of %d bytes is over the limit of %d", len(c.Gateway), maxHostPort))
	}
	return errors.Join(errs...)
}

// advertised returns the address that peers dial. local is the address of the socket.
func (c Config) advertised(local net.Addr) (netip.AddrPort, error) {
	at := local.String()
	if c.Advertise != "" {
		host, port, err := net.SplitHostPort(c.Advertise)
		if err != nil {
			return netip.AddrPort{}, fmt.Errorf("advertise %q: %w", c.Advertise, err)
		}
		if port == "0" {
			_, port, _ = net.SplitHostPort(local.String())
		}
		udp, err := net.ResolveUDPAddr("udp", net.JoinHostPort(host, port))
		if err != nil {
			return netip.AddrPort{}, fmt.Errorf("advertise %q: %w", c.Advertise, err)
		}
		at = udp.String()
	}
	addr, err := parseAddress(at)
	if err != nil {
		return addr, fmt.Errorf("advertised address: %w (set an address that peers can reach)", err)
	}
	return addr, nil
}

// parseAddress parses an IP address and port that can be dialed.
func parseAddress(s string) (netip.AddrPort, error) {
	addr, err := netip.ParseAddrPort(s)
	if err != nil {
		return addr, fmt.Errorf("address %q is not an IP address with a port", s)
	}
	if addr.Addr().IsUnspecified() || addr.Addr().IsMulticast() || addr.Port() == 0 {
		return addr, fmt.Errorf("address %q cannot be dialed: it needs a specific unicast IP address and a port other than 0", s)
	}
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port()), nil
}

// Limits on what one peer can make this node store.
const (
	maxHostPort = 300 // a DNS name of 253 bytes and a port

	queueFrames = 4096    // per peer
	queueBytes  = 8 << 20 // per peer: four of the largest frames
	packetInbox = 512     // membership packets from all peers
	maxAnswers  = 16      // questions of one peer that are answered at once
	answerTime  = 30 * time.Second

	incomingBidi = 16 + maxAnswers
	incomingUni  = 16 // the stream of frames, and streams of later versions
	streamWindow = 512 << 10
	connWindow   = (incomingBidi + incomingUni) * streamWindow // so that no stream can use up the window of another

	maxPeers = 4096 // node names that are remembered; a cluster has at most 256 nodes
)

// tuning has the times that tests shorten.
type tuning struct {
	probeInterval    time.Duration // between two SWIM probes; after half of it the probe is repeated through other nodes
	suspicionMult    int           // suspicion lasts at least this many intervals times log10(nodes); with 3, one more node must confirm it
	suspicionAlone   int           // suspicion lasts this many times longer if no other node confirms it
	gossipInterval   time.Duration
	pushPullInterval time.Duration // between two full exchanges of the membership
	fanOut           int           // nodes that receive each gossip message
	indirectProbes   int           // nodes through which a failed probe is repeated
	deadMemory       time.Duration // how long memberlist gossips to dead nodes
	rejoinInterval   time.Duration // between two attempts to reach lost peers and seeds
	idleTimeout      time.Duration // a connection without any packet for this time is closed
	maintainInterval time.Duration // between two checks of the connections; 12 times longer while nothing is missing
	duplicateGrace   time.Duration // Run ends if this node is refused as a duplicate within this time after its start
	holderTimeout    time.Duration // for the current holder of a name to answer a ping
	verifyTimeout    time.Duration // for a peer that membership calls dead to answer a ping
	rotationTime     time.Duration // connections with an old certificate are closed within this time
}

// tuningOf returns the times for a cluster. Nodes of a region are close to each other;
// global nodes can be 300 ms apart.
func tuningOf(cluster string) tuning {
	t := tuning{
		probeInterval:    800 * time.Millisecond,
		suspicionMult:    3,
		suspicionAlone:   3,
		gossipInterval:   200 * time.Millisecond,
		pushPullInterval: time.Minute,
		fanOut:           3,
		indirectProbes:   3,
		deadMemory:       30 * time.Second,
		rejoinInterval:   5 * time.Second,
		idleTimeout:      2 * time.Minute,
		maintainInterval: 250 * time.Millisecond,
		duplicateGrace:   15 * time.Second,
		holderTimeout:    time.Second,
		verifyTimeout:    1500 * time.Millisecond,
		rotationTime:     10 * time.Minute,
	}
	if cluster == "global" {
		t.probeInterval = time.Second
	}
	return t
}
