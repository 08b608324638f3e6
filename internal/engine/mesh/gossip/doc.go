// Package gossip implements package mesh: one UDP port, QUIC with mutual TLS, and
// memberlist over the same connections. Every node keeps one connection to every live
// peer.
//
// A peer must first prove with its certificate that it is a node of this fleet and
// cluster. The first message on a connection is the hello. Nothing else is read until
// its fleet, cluster, generation and name match, and the two ranges of protocols overlap.
// If not, the connection is closed with a reason that both sides log. So two clusters
// cannot merge. Of two live processes with the same name, the second one is refused; a
// process can take the name of a dead one.
//
// The node connects to all peers that the membership calls alive. It keeps trying to
// reach lost seeds and peers, so a partition heals however long it lasted. It favours the peers
// that it lost last, and forgets evicted ones except the latest 32.
//
// A frame goes from [Mesh.Send] through the sender to the peer's receiver, which calls the
// handler. The peerTable has the state of all peers and never waits. The connector makes
// links. The maintainer and the rejoiner decide when.
//
// # Streams
//
// Connections use TLS 1.3 with a certificate on both sides, the ALPN name "firebreak/1",
// and UDP packets of at most 1,200 bytes. Below, codes are hexadecimal, fixed-size numbers
// are big endian, and a frame on a stream is a varint length followed by that many bytes.
// wire_test.go has an example of each message.
//
// The first byte of a stream is its kind. Unknown kinds are skipped and counted.
//
//	01  control, the dialer's first stream: frames of a type byte and a body
//	02  requests, one after another: a frame, answered by a status byte
//	    (00 answer, 01 error, 02 busy) and a frame
//	03  memberlist
//	04  ping, answered by the boot and bits of the peer's incarnation, 8 bytes each
//	11  one-way: frames of at most 2 MiB, each with an envelope
//
// An envelope is a class byte (00 memberlist, 01 push, 02 sync), a length byte and the
// shard's name. The control stream has these types of frames, of at most 4 KiB:
//
//	01  hello: firebreak.cluster.v1.Hello
//	02  leaving: one byte, 04 restarting or 05 draining
//	03  version of the sender's program, at most 64 bytes
//
// Both sides send a hello first, the dialer before the listener. A node sends its hello
// again when its data changes, for example when it becomes a gateway.
//
// # Packets
//
// A frame of up to 1,167 bytes, including its envelope, is sent as one UDP packet outside
// QUIC and is not acknowledged: it can be lost or reordered. Larger frames share one stream
// per connection. They are lost only if the connection closes, or if the peer's send queue
// is full (8 MiB or 4,096 frames), which Send reports.
//
//	1 byte    01
//	8 bytes   id of the connection and direction
//	8 bytes   packet number, from 1
//	the rest  envelope and frame, sealed with ChaCha20-Poly1305
//
// The nonce is four zero bytes and the packet number. The keys are exported from the TLS
// session (RFC 8446, section 7.5) with the label "EXPORTER-firebreak-packets": for each
// direction, the dialer's first, 8 bytes of id and 32 bytes of key. A receiver accepts each
// number once. It may drop a packet that 256 later ones have overtaken.
//
// QUIC datagrams (RFC 9221) would be the standard way to do this. But QUIC acknowledges each
// datagram, and passes it through the goroutines of its connection. With changesets batched
// the same way in both, datagrams took 49 % more CPU time per update at 8 nodes and 40
// updates a second, and 29 % more at 16 nodes and 250 updates a second.
//
// # Checklist for a security review
//
// The packet format has had no independent review. A reviewer has to check these points in
// packet.go and in.go:
//
//   - Keys. Each connection and direction has its own. They are used only after both
//     certificates and both hellos were checked, and are dropped with the connection.
//   - Nonces. The nonce is the packet number, a 64-bit counter for each key. The header is
//     authenticated.
//   - Replay. A number is accepted once. Only a packet that passes authentication counts as
//     seen, so a forged number blocks nothing.
//   - Key limits. After 2^36 packets fail authentication, the connection is closed and dialed
//     again (RFC 9001, section 6.6). ChaCha20-Poly1305 has no reachable limit for sending.
//     Keys are not updated during a connection, so a stolen key decrypts all its packets.
//   - Authorization. The key identifies the sender; the source address is ignored. A sender
//     may push only its own changesets and evictions, which package runner enforces. Replies
//     go to the address that QUIC has validated.
//   - Known gaps. Packets have no congestion control, only a rate limit. Their header is not
//     encrypted: an observer sees the connection's id and each packet's number.
//
// # Close codes
//
//	00  this process is stopping
//	01  the same, and it counts as leaving: as draining if the reason is
//	    "this node drains", otherwise as restarting
//	02  the two nodes keep another connection
//	04  the certificate was replaced, or too many packets were forged: dial again
//	05  the peer is denied by an operator, or revoked
//	10  protocol violation
//	11  different fleet
//	12  different cluster
//	13  different generation
//	14  the name in the hello is not the name in the certificate
//	15  no protocol in common
//	16  the name is in use
//	17  the node dialed itself
//
// # Certificate changes
//
// If the same issuing key renews a node's certificate, its connections stay open. After any
// other new certificate, or new CAs, it reopens each connection at a random time within 10
// minutes. If a peer is revoked or its CA is retired, the connection to it closes immediately
// and its packet keys are dropped.
//
// The membership calls a revoked node dead a few seconds after all its peers have refused it.
// While one peer does not know of the revocation, the others see the node as suspected, and it
// cannot be evicted.
//
// # Protocols
//
// A hello names the oldest and the newest protocol of its sender. Two nodes connect only if their
// ranges overlap. This package describes protocol 5.
//
// Over gRPC, a server ignores a field that it does not know. The tests in
// cmd/firebreak/e2e/install/upgrade run each interface against the program that .ci/previous builds.
// After a release, put its commit into that script.
//
// # Membership
//
// Membership is SWIM (github.com/hashicorp/memberlist, its protocol 2) over these connections.
// All nodes have the nominal address [100::1]:1 there, and are found by name. A member's
// metadata is a state byte (01 alive, 04 restarting, 05 draining) and a hello without the
// fields that the connection proves. A test compares this table with the code:
//
//	step                                          region            global
//	each node probes the next one                 every 800ms       every 1s
//	without an answer, 3 others are asked to try  after 400ms       after 500ms
//	a suspect is dead if another node agrees      after 2.4s        after 3s
//	or if no other node agrees                    after 7.2s        after 9s
//	first it is pinged over its own connection    for 1.5s          for 1.5s
//	gossip goes to 3 random nodes                 every 200ms       every 200ms
//	two nodes exchange their member lists         every 1m0s        every 1m0s
//	lost nodes and seeds are tried again          every 2.5s to 5s  every 2.5s to 5s
//
// Config.ProbeInterval (gossip.probe_interval) scales the first four rows. Suspicion lasts
// twice as long among 100 nodes. In total, a dead node is noticed after 5 to 6 s, or after
// 10 s in a region of two. A node that stops cleanly tells its peers immediately.
//
// A node that has joined through the issuer also tries the seeds that it learns while it runs,
// at most 16 at a time. So nodes that started alone find each other.
//
// # Overload
//
// Work that a busy node could not finish must not cause more work. These rules keep an
// overloaded region from getting worse:
//
//   - Dials. Between two dials a node pauses for the time that recent handshakes took beyond
//     50 ms, once for every 10 peers, and at most 10 s. A peer is not suspected just because
//     it has not been dialed yet.
//   - Slowdown. A node whose timer fires more than 40 ms late at least doubles its slowdown
//     factor, up to an eighth of the number of its peers. It divides its probes, gossip, syncs
//     and reconnection attempts by that factor, and multiplies its ping timeout by it. It
//     always replies to probes. Each timer that fires on time lowers the factor by a fifth.
//   - Dead peers. A peer that the membership calls dead keeps its connection, and is alive
//     again as soon as it answers on it.
//   - Packets. A full socket buffer drops a packet. Beyond 128 KiB a second for one peer,
//     frames take the stream, which has congestion control.
//   - Backlogs. If over 128 KiB are queued for a peer, its frames wait up to 1 s while frames
//     go to a gateway. So a full uplink delays routers least.
//   - Catching up (package region/internal/nodes/readiness). In a region of more than 17 nodes,
//     a node queries 16 peers at a time, keeps their answers, and stops once it is caught up. It
//     queries none until it is connected to a majority.
//   - Staying caught up (the same package). A node queries one random peer every 10 s. It
//     queries a majority once a minute, or once in as many seconds as it has peers if that is
//     longer. A gateway queries the other gateways and one random peer every second, or all
//     peers in a region of up to 17 nodes.
//
// A cluster of up to 16 nodes never slows down. In a larger one, an overloaded node notices a
// dead peer later.
package gossip
