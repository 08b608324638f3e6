// Package xds serves the apps of a catalog to Envoy and to proxyless gRPC, by the
// state-of-the-world variant of the xDS protocol, version 3.
//
// A resource has the name APP, APP/SERVICE, APP+TAG or APP+TAG/SERVICE; a port after APP is
// ignored. There are three types: clusters (CDS), their endpoints (EDS), and the listeners (LDS)
// with which a gRPC client begins.
//
// It guarantees:
//
//   - An app that is not known yet is left out, never sent empty.
//   - A proxy that has clusters from before gets a new list of them only once that is
//     complete, because it would drop the missing ones.
//   - A change of one app sends only the endpoints of that app.
//   - A client gets the next response of a type only after it has replied to the last one. So
//     a slow one gets the latest state, and delays no other.
//   - A response that a client refuses is logged once and raises an alarm. Its resources are
//     sent again one by one, so that one bad app keeps no other from the client.
//
// The server offers ADS, and EDS alone, on loopback and without TLS. It does not serve delta xDS.
//
// # Resources
//
//   - A cluster gets its endpoints by ADS. It uses HTTP/2 if most machines name the service grpc, or
//     give it the protocol grpc, h2c or http2. It uses TLS if they give the service http the protocol
//     https. By default it allows 100,000 connections and 100,000
//     open requests, all of which may be retries.
//   - Endpoints have a locality for each region, a priority for each rank, and the machines'
//     weights. Failing machines are listed only when they should get traffic. Envoy uses only the
//     best priority while 1% of its machines work.
//   - For a gRPC client, APP means the service grpc, or else http.
//   - The cluster of a tag exists only while a machine with that tag and service can get traffic.
//     So a route that names it needs validate_clusters: false.
//
// Envoy ejects a machine for 2 s when a connection to it fails, and for up to 30 s when that
// repeats. The status of a response does not count. If over 99% are ejected, Envoy uses all again.
// A connection takes new requests for 5 s at most, unless Config.Proxy reuses connections.
//
// After a response with endpoints, the server pauses: 50 ms for a client with 1,000 clusters, and
// 5 ms for one with 100.
//
// # Routes
//
// If Config.Proxy has the Kind envoy, proxies also get route configurations (RDS), and a cluster
// APP/SERVICE/PROTOCOL for each pool of routes and private apps. Routes that leave out the machines of other
// host names have the cluster APP+HOST/SERVICE/PROTOCOL instead. A cluster arrives before its routes, and
// leaves after them. Settings that Envoy refuses close only their own routes. Listeners and certificates
// come from the template envoy-routes, so this server never sends a private key.
//
// Settings may hold secrets, so they go only to clients of the unix socket beside Config.ListenersFile. For
// any other client, a route with settings answers 503.
//
// # Counts
//
// The examples envoy and envoy-routes log each try to the server, by OpenTelemetry's protocol (OTLP). It passes
// them to catalog.Client.Count, and stores no line. Envoy's other ways to report do not fit:
//
//   - Load reports cannot tell a request that its client gave up from one that still streams.
//   - The gRPC access log for HTTP sends the URL and some headers.
//   - The one for TCP has no limit on its buffer, so a hung edge would use up Envoy's memory.
//
// # As a canary
//
// An edge's check ends after every client has replied, or after 2 s. It reports a failure
// while a client rejects a resource. It does not notice a client that hangs or exits.
//
// # Limits
//
// The server accepts 4,096 streams. The list of all clusters has at most 16 services per app, with
// names that would be valid for an app, and 32 clusters with a tag per app and region. Those that
// most machines have are listed.
//
// This package is not a supported API: any release may change it.
package xds
