// Package router answers questions that span regions: where an app runs, what a SELECT
// returns in many regions, and which machines of an app change. It keeps no data of its
// own. It has a copy of the global directory, which tells it the regions that provably
// cannot contribute, and it asks the gateways of the others.
//
// It guarantees:
//
//   - Every answer says for each region how it was covered. A region that could
//     not be asked is named, never left out.
//   - A slow or broken region delays only answers about itself. Each region has
//     its own connections, limits, circuit breaker, latency record, watch stream,
//     lock and gate.
//   - A row that crashes or hangs proxies stays in its region and delays only its own app,
//     within the limits that package gate lists.
//   - It keeps answering without any global node, also after a restart: it uses
//     its last copy of the directory and says how old that is.
//
// This package only builds the parts of a router, connects them in assemble.go, opens the
// listeners and runs them. The rules are in these folders, most of them as pure packages:
//
//	directory  what the copy of the directory proves about a region
//	plan       which regions to ask, and whether the answer is complete
//	watch      one watch over many regions; below it the hub and each region's gate
//	follow     what keeps a machine that has ended or moved from returning; catalogs use it too
//	content    the part of a row that needs a trial; likewise
//	monitor    the fleet's health, history and summary
//	web        the JSON API and the page, over HTTP
//
// The parts do the I/O. They are below internal:
//
//	directorycopy          the copy of the directory, its follower of global nodes and its file
//	regionclient           requests to regions: connections, limits, circuit breakers, hedging
//	regionwatch            watch streams from regions, and the last known machines
//	clientwatch            watch streams to clients, and the edges' reports
//	canarykeeper           the gates' timer and file, and the changes that are held back
//	applookup              where an app runs, how healthy it is, and its history
//	sqlquery, mergedfetch  SQL across regions, also for PostgreSQL's clients
//	routetable             the edges' routes, and the operators' decisions about them
//	acmeedges              the edges that pass a CA's challenges to each other
//	fleetstatus            the loop that asks every process for its status, and the roster's file
//	ownstatus              this router's status and gauges
//	grpcservice            the gRPC service and the page's adapter, over the other parts
//
// The other folders are for the router's clients:
//
//	catalog, resolver  Go libraries that keep the machines of apps in memory, for a proxy or for gRPC
//	edge               the process that runs a catalog beside a proxy
//	scope              below internal: which changes of a catalog an edge's check waits for
//
// This package is not a supported API: any release may change it.
package router
