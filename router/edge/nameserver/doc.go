// Package nameserver answers DNS queries about apps from a catalog. It is authoritative for
// one domain. Only a [Resolver] forwards other names.
//
//	APP.DOMAIN                      A, AAAA; SRV of the service http
//	REGION.APP.DOMAIN               the same in one region
//	_SERVICE._tcp.APP.DOMAIN        SRV; also _udp, and also below a region
//	TAG._tag.APP.DOMAIN             only machines with a tag; also below a region, and after a service
//	_SERVICE._tcp._best.APP.DOMAIN  SRV of only the best rank; also below a region or a tag
//	MACHINE.REGION.APP.DOMAIN       A, AAAA of the target of an SRV record
//
// MACHINE is made from the machine's id and a hash. The priority of an SRV record is the machine's
// rank, and its weight is 256 times the machine's. A and AAAA records have only the best rank.
// Equally good machines come in random order, by weight. A name that has only failing machines
// gets those.
//
// # Answers
//
// A region counts as covered for 15 s after its last message.
//
//   - Known machines are returned, also from an unreachable region or the last-good file. If they
//     have no record of the requested type, the answer is empty if every region was covered once,
//     and SERVFAIL otherwise.
//   - Without a machine, the answer is NXDOMAIN if every region is covered. That includes the time
//     in which the app's machines are starting or stopping.
//   - An SRV query also gets NXDOMAIN while a region is unreachable, if a router is connected and
//     the app was covered once or has other machines that get traffic. So a proxy drops machines
//     that have ended. See zone.emptiesPool.
//   - Any other query without a machine gets SERVFAIL. A query waits up to 3 s for the first answer
//     about its app, but not if no router is connected. It delays no query of another connection or
//     datagram.
//   - ANY gets the records of one type.
//   - Another domain or class, or a zone transfer, gets REFUSED.
//   - A query that is malformed or over 4 KiB, or has another opcode or EDNS version, gets FORMERR,
//     NOTIMP or BADVERS.
//   - A query over the rate limit gets no records: TC on UDP, and REFUSED on TCP.
//
// No answer is larger than the query allows. UDP allows 512 bytes without EDNS, and at most 1,232
// to other hosts. Additional records are dropped first, then the worst ranks, with TC set on UDP. A
// rank that does not fit is sampled by load: see rank.sample. Each A or AAAA answer has a new sample.
// The SRV answers to one client have the same one: see zone.steadyDraw.
//
// # Large apps
//
// An answer costs what it holds. An app of more than 32 machines has a snapshot, which keeps the machines
// of each name that was asked for, and their samplers. The first query that needs such a part builds
// it, outside the goroutine that reads datagrams.
//
// A change replaces the snapshot, but not before that is 10 µs old for each machine, or a second. So the
// answers about an app of 20,000 machines lag by up to 200 ms while it changes often. Server.Refresh ends that lag.
//
// # Pools
//
// These names give Caddy the machines of private apps, so that a new app needs no reload. The shipped
// template reads those of routes from files, but users' stored copies of it may ask here, and so does a
// Caddy whose edge has just been upgraded.
//
//	all.ROUTE._route.DOMAIN       SRV of a route's machines; ROUTE is its backend.RouteLabel or RouteName
//	all.APP.PROTOCOL._app.DOMAIN  SRV of the machines whose service http speaks a protocol
//	10-0-0-1._ip.DOMAIN           A or AAAA of their targets
//
// With "one" in place of "all", the answer has one of the best machines, chosen by weight. With
// "not-10-0-0-1-80", it lacks the machine at 10.0.0.1:80, unless that is the only one. An empty
// pool has the target none._ip.DOMAIN, which has no address, because Caddy cannot tell NXDOMAIN from
// an edge that is restarting. These queries never wait for a router: they get SERVFAIL while a first
// answer is due.
//
// # The resolver
//
// With Config.Resolver, the server answers APP.firebreak.internal with
// its own address, which the proxy's private listener shares. It does so for every valid name, also
// without machines, so a client can start before the app that it calls. The first query for an app
// that the catalog lacks waits up to 2 s until the proxy has it.
//
// An app whose machines speak no HTTP (see routecheck.NeedsProxy) has the names and answers at the top instead.
// Once the home has run an app, a name without a region has no foreign machine: see resolver.directView.
//
// Other domains go to the servers in resolv.conf, at most 512 queries at once and for 3 s each. Clients
// with public addresses get REFUSED, unless the server's address is link-local.
//
// # Limits
//
// The server accepts 256 connections per address and 1,024 in total. At most 1,024 datagrams wait
// for a first answer, and 4,096 for parts of snapshots, 1,024 of them for one app. The parts of a snapshot
// list each machine at most 32 times, and end within a minute of the last query. A machine
// has at most 8 addresses of each type.
//
// This package is not a supported API: any release may change it.
package nameserver
