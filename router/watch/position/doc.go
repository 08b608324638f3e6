// Package position encodes the positions from which a client of RouterService.Watch can resume,
// one per app and region. Clients treat a position as opaque bytes, and can give it to any router.
//
// # What a client does
//
// A response about an app in a region may carry a position. A client that has applied all
// responses up to that one has exactly what the region had at that position.
//
// The client keeps the latest position of each app and region. It drops a position when a reset,
// machine or gone event arrives without one. When it reconnects, it concatenates all positions in
// WatchHello.position, in any order, up to 3 MiB.
//
// # What the router answers
//
//   - If the position is still valid, the client gets the changes since, and then synced. A
//     position is valid if the app has not changed since, or if its gateway still has all changes
//     of the region since. A gateway keeps 12,000 changes or more, if they fit into its
//     replication log.
//   - Otherwise the client gets reset, all machines, and synced. If the region is live, the client
//     then removes the machines that were not sent.
//   - If the region provably does not run the app, app_synced marks it as pruned.
//
// While more than 256 positions of a region wait for its gateway, an app with only one or two
// machines there is sent in full, because that is cheaper.
//
// If a region changes but a client's apps do not, the client gets a bookmark with a new position,
// at most every 20 s.
//
// After a restart or a switch to another gateway, a router requests all its apps at once. The
// gateway starts with the most recently changed apps, and interleaves new changes of the apps that
// it has started. So a new change does not wait for the lists of other apps. An app is stale until
// its list has arrived.
//
// # Format
//
//	version      1 byte: 01
//	body length  varint, at most 512
//	body
//	  region     varint length, then bytes
//	  app        varint length, then bytes
//	  gateway    8 bytes, big endian: XXH3-64 of the gateway's node name
//	  token      1 to 256 opaque bytes: the region's own position
//	checksum     4 bytes, big endian: the low half of the XXH3-64 of all bytes before it
//
// A position that is damaged, or has another version, is skipped.
//
// This package is not a supported API: any release may change it.
package position
