package gossip

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	quicgo "github.com/quic-go/quic-go"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// alpn is the protocol name in the TLS handshake.
const alpn = "firebreak/1"

// Error codes with which connections are closed. The reason text is for the peer's log.
const (
	closeBye        quicgo.ApplicationErrorCode = 0x00 // this process stops
	closeLeaving    quicgo.ApplicationErrorCode = 0x01 // the node left, after it announced its state
	closeExtra      quicgo.ApplicationErrorCode = 0x02 // the pair has another connection
	closeRotate     quicgo.ApplicationErrorCode = 0x04 // the certificate was replaced: the peer should dial again
	closeDenied     quicgo.ApplicationErrorCode = 0x05 // the control file denies the peer, or it was revoked
	closeMalformed  quicgo.ApplicationErrorCode = 0x10 // the peer violated the protocol
	closeFleet      quicgo.ApplicationErrorCode = 0x11 // another fleet
	closeCluster    quicgo.ApplicationErrorCode = 0x12 // another cluster
	closeGeneration quicgo.ApplicationErrorCode = 0x13 // another generation
	closeName       quicgo.ApplicationErrorCode = 0x14 // not the certificate's name
	closeProtocol   quicgo.ApplicationErrorCode = 0x15 // no common protocol version
	closeDuplicate  quicgo.ApplicationErrorCode = 0x16 // another live node has the name
	closeSelf       quicgo.ApplicationErrorCode = 0x17 // this node dialed itself
)

// codeName returns the metric label of a code.
func codeName(c quicgo.ApplicationErrorCode) string {
	switch c {
	case closeBye, closeLeaving:
		return "leaving"
	case closeExtra:
		return "extra"
	case closeRotate:
		return "rotate"
	case closeDenied:
		return "denied"
	case closeMalformed:
		return "malformed"
	case closeFleet:
		return "fleet"
	case closeCluster:
		return "cluster"
	case closeGeneration:
		return "generation"
	case closeName:
		return "name"
	case closeProtocol:
		return "protocol"
	case closeDuplicate:
		return "duplicate"
	case closeSelf:
		return "self"
	}
	return "unknown"
}

// RefusedError means that one of the two nodes refused the connection.
type RefusedError struct {
	Address string // of the peer
	Code    quicgo.ApplicationErrorCode
	Reason  string
	Remote  bool // the peer refused this node; otherwise this node refused the peer

	generation Generation // the peer's generation, if Code is closeGeneration
}

func (e *RefusedError) Error() string {
	if e.Remote {
		return fmt.Sprintf("refused by %s: %s", e.Address, e.Reason)
	}
	return fmt.Sprintf("refused %s: %s", e.Address, e.Reason)
}

// DuplicateNameError ends Run if another live node has this node's name.
type DuplicateNameError struct {
	Node   record.Node
	Reason string // the peer's reason, with the address of the other node
}

func (e *DuplicateNameError) Error() string {
	return fmt.Sprintf("join as %s: %s", e.Node, e.Reason)
}

// incarnation identifies one start of a node.
type incarnation struct {
	boot, bits uint64
}

// nodeInfo is a node's data about itself.
type nodeInfo struct {
	node              record.Node
	incarnation       incarnation
	locality, gateway string
	address           netip.AddrPort
	protocol          uint32 // the newest that it speaks; only a hello carries it, the membership does not
}

func (i nodeInfo) peer(s mesh.State) mesh.Peer {
	return mesh.Peer{
		Node: i.node, Boot: i.incarnation.boot, Bits: i.incarnation.bits,
		Locality: i.locality, Address: i.address.String(), Gateway: i.gateway, State: s, Protocol: i.protocol,
	}
}

// cluster has the properties that both ends of a connection must share.
type cluster struct {
	fleet, name string
	generation  Generation
}

// encodeHello encodes the first frame of a connection.
func encodeHello(c cluster, i nodeInfo) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(&clusterv1.Hello{
		Fleet: c.fleet, Cluster: c.name,
		Generation: &clusterv1.Generation{Number: c.generation.Number, Bits: c.generation.Bits},
		Node:       string(i.node), Boot: i.incarnation.boot, Bits: i.incarnation.bits, Locality: i.locality,
		ProtocolMin: protocolMin, ProtocolMax: i.protocol,
		Address: i.address.String(), Gateway: i.gateway,
	})
	if err != nil {
		panic(fmt.Sprintf("encode hello: %v", err)) // only invalid UTF-8 causes an error, and validate refuses that
	}
	return b
}

// otherGeneration is the reason for closeGeneration. Its start is part of the protocol: a node that is
// refused gets no hello, and learns the generation of its peer only from this text.
const otherGeneration = "the peer has generation %v, not %v: one of the two nodes missed a restore of the region (reseed)"

// generationOfRefuser returns the generation of a peer that has sent otherGeneration, or zero.
func generationOfRefuser(reason string) Generation {
	_, text, _ := strings.Cut(reason, ", not ")
	text, _, _ = strings.Cut(text, ":")
	g, _ := ParseGeneration(text)
	return g
}

// decodeHello decodes a peer's hello and compares it with this node's cluster. The bool
// reports whether it has unknown fields. The error has the code with which to close the
// connection.
func decodeHello(c cluster, b []byte) (nodeInfo, bool, *RefusedError) {
	refuse := func(code quicgo.ApplicationErrorCode, format string, args ...any) (nodeInfo, bool, *RefusedError) {
		return nodeInfo{}, false, &RefusedError{Code: code, Reason: fmt.Sprintf(format, args...)}
	}
	var h clusterv1.Hello
	if err := proto.Unmarshal(b, &h); err != nil {
		return refuse(closeMalformed, "cannot decode the hello message: %v", err)
	}
	g := Generation{h.GetGeneration().GetNumber(), h.GetGeneration().GetBits()}
	switch {
	case h.Fleet != c.fleet:
		return refuse(closeFleet, "the peer belongs to fleet %q, not %q", truncate(h.Fleet), c.fleet)
	case h.Cluster != c.name:
		return refuse(closeCluster, "the peer belongs to cluster %q, not %q", truncate(h.Cluster), c.name)
	case g != c.generation:
		_, _, refused := refuse(closeGeneration, otherGeneration, g, c.generation)
		refused.generation = g
		return nodeInfo{}, false, refused
	case !speaks(h.ProtocolMin, h.ProtocolMax):
		return refuse(closeProtocol, "node %q speaks protocol %d to %d, but its peer speaks %d to %d: upgrade the node with the lower protocol, one release at a time", truncate(h.Node), h.ProtocolMin, h.ProtocolMax, protocolMin, protocolMax)
	}
	i, err := decodeInfo(&h)
	if err != nil {
		return refuse(closeMalformed, "invalid hello message: %v", err)
	}
	return i, len(h.ProtoReflect().GetUnknown()) > 0, nil
}

// decodeInfo validates a node's data about itself.
func decodeInfo(h *clusterv1.Hello) (nodeInfo, error) {
	i := nodeInfo{
		node: record.Node(h.Node), incarnation: incarnation{h.Boot, h.Bits},
		locality: h.Locality, gateway: h.Gateway, protocol: h.ProtocolMax,
	}
	var errs []error
	errs = append(errs, fleet.Worker(h.Node).Check())
	if h.Boot == 0 {
		errs = append(errs, errors.New("the boot number must not be zero (it rises with each start of the node)"))
	}
	if h.Locality != "" {
		errs = append(errs, fleet.CheckLocality(h.Locality))
	}
	if len(h.Gateway) > maxHostPort {
		errs = append(errs, fmt.Errorf("gateway address of %d bytes is too long", len(h.Gateway)))
	}
	var err error
	i.address, err = parseAddress(h.Address)
	return i, errors.Join(append(errs, err)...)
}

// truncate limits a peer's text before it is logged.
func truncate(s string) string { return s[:min(len(s), 64)] }

// encodeMeta encodes a member's metadata: its state and nodeInfo, as a hello without the
// fields that the connection proves.
func encodeMeta(s mesh.State, i nodeInfo) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{byte(s)}, &clusterv1.Hello{
		Node: string(i.node), Boot: i.incarnation.boot, Bits: i.incarnation.bits,
		Locality: i.locality, Address: i.address.String(), Gateway: i.gateway,
	})
	if err != nil {
		panic(fmt.Sprintf("encode metadata: %v", err)) // as in encodeHello
	}
	return b
}

func decodeMeta(name string, b []byte) (mesh.State, nodeInfo, error) {
	if len(b) == 0 {
		return 0, nodeInfo{}, errors.New("member metadata is empty")
	}
	s := mesh.State(b[0])
	if s != mesh.Alive && s != mesh.Restarting && s != mesh.Draining {
		return 0, nodeInfo{}, fmt.Errorf("member metadata: unknown state %d", b[0])
	}
	var h clusterv1.Hello
	if err := proto.Unmarshal(b[1:], &h); err != nil {
		return 0, nodeInfo{}, fmt.Errorf("member metadata: %w", err)
	}
	i, err := decodeInfo(&h)
	if err != nil {
		return 0, nodeInfo{}, fmt.Errorf("member metadata: %w", err)
	}
	if string(i.node) != name {
		return 0, nodeInfo{}, fmt.Errorf("member metadata describes node %q, but was sent for node %q", i.node, truncate(name))
	}
	return s, i, nil
}
