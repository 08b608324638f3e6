// Package issuer lets hosts join a fleet with a token, renews their certificates, and sends them
// addresses and revocations. Every global node runs an issuer. Until an operator gives it an
// issuing key, it does nothing. The client side is in internal/serve/join, and the messages are
// in proto/firebreak/issuer/v1.
//
// # Keys
//
//   - The key of the certificate authority (CA) stays with an operator. It signs the issuing key,
//     operators' certificates, and the list of CAs.
//   - The issuing key is on every global node, in _issuer/issuer.db in the data directory. It signs
//     the certificates of processes.
//   - The host key is X.host.key, next to a process's certificate X.pem. It signs the process's
//     request to join, and its own revocation.
//   - The certificate's key is X.key. It is used for TLS handshakes, and replaced at each renewal.
//
// A certificate from the issuing key has the fingerprint of the host key as the serial number of
// its subject. A process with such a certificate has "joined". Everything below applies only to
// processes that have joined. The others follow only revocations.
//
// # Joining
//
// A token contains a 160-bit secret, up to five global nodes, and the fingerprint of the CA. The
// host connects to a gRPC port with the ALPN protocol firebreak-join/1, verifies the server
// against that fingerprint, and sends one request.
//
//   - A name is in use while a member that is neither revoked nor expired has it.
//   - A token for short-lived hosts admits only names from fleet.ShortLivedName. Other tokens admit
//     no new host with such a name, unless they are for that name.
//   - A node gets up to eight seeds: the reported gateways, nodes that follow this global node, the
//     oldest permanent hosts, and the newest hosts.
//   - A token expires early when the fleet switches to another CA.
//   - The same host key may join again. It keeps its name, and does not use the token a second
//     time.
//   - In a region whose gateways have not joined, a host gets its seeds from those gateways, and
//     fails if none answers.
//   - A region's nodes choose their gateways themselves: see package region/internal/nodes/standby.
//
// Global nodes use no consensus. Hosts try them in the token's order, so normally one node sees
// all requests, and counts uses and names exactly. Two nodes that cannot reach each other may each
// grant the last use of a token, or the same name.
//
// # Names in certificates
//
// A certificate has the IP addresses that its process advertises. They prove nothing, because
// addresses repeat and change. It has only those DNS names that a token or an operator has granted. A
// member without a grant keeps the names of its last certificate. Grants are rows of their own.
//
// # Renewal and revocation
//
// Package internal/serve/join/renewal says when a process renews, and what it learns from the issuer.
// A worker is locked out from an operator's revocation until another host with its name starts. Nodes
// and catalogs then give its machines no traffic. An operator's tokens end with the operator.
//
// # The list of hosts
//
// Routers read [Issuer.Hosts] from a global node's status. They expect a process that has joined and
// has not started yet, or that follows a global node, even if nobody else lists it.
//
// A process has left if it revoked itself, or if an operator's revocation said so. Routers then stop
// expecting it. A process that is only revoked stays expected.
//
// # Storage
//
// The issuing key, the list of CAs, tokens, members and revocations are rows of one replicated
// shard, _issuer. The shard is not in any checkpoint. It keeps up to five small rows for each host,
// until 30 days after its last certificate can have expired. The revocation of a hand-made certificate
// stays, and so does a host that counts against the limit of a valid token.
//
// The shard also has one row for each operator who has called [Issuer.ListOperators]. It grants nothing. It
// only lets commands notice a misspelt name, and a fleet with a single operator.
//
// A member that is missing from the shard is added again at its next call. During a rebuild, processes
// also return the revocations that operators have signed.
// docs/runbooks/global-gone.md says how to restore the rest.
//
// This package is not a supported API: any release may change it.
package issuer
