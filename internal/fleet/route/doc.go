// Package route decides where a URL leads. Templates, DNS, xDS, the catalog and explain all use its
// Table, so they agree. All functions are pure.
//
// A machine's Label makes a Claim on a Pattern. Each edge turns the claims that it sees into routes,
// with Decide:
//
//  1. The home's claim wins the URLs that it covers from other regions, with its first healthy machine.
//     A new foreign claim on a host name of the home is refused, and so is a new foreign wildcard.
//  2. Otherwise a route keeps its app, and a free pattern goes to the first claim. Among several, the
//     edge's order of regions decides, and then the app's name.
//  3. A route without a claim is vacant: it answers 503, and expires after a day. It gives way to a
//     narrower claim, and makes room at a limit. It serves if the next wider route has the same app,
//     service and region.
//  4. An operator's Decision overrides these rules, but gives no pattern that the home claims to a
//     foreign claim.
//
// A route leads to the machines of the home only if the home claims it. So a foreign label makes none
// of them public.
//
// An exact host name wins over a wildcard, and then the longest path wins. A wildcard stands for one
// label, as in a certificate.
//
// The subpackages check, store, send and describe routes:
//
//	routecheck   checks a machine's routes and protocols before it is published
//	decision     keeps and merges the operators' decisions about routes
//	routewire    converts an edge's routes to and from protobuf
//	routeview    describes the routes of several edges, for commands, the page and alarms
package route
