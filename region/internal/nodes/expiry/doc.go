// Package expiry decides when a short-lived host has expired, and evicts it a day later.
//
// An expired host raises no alarm, and counts neither for readiness nor in the pool's rule. Expiry is
// a guess, so it writes no row: each node keeps its own count, and a host is back as soon as it speaks.
//
// # The rule
//
// A node counts how long each short-lived host has been silent. The count starts again when membership
// finds the host alive, when a write of it arrives, or when a router reaches it. The host expires at
// ten minutes, or as soon as its node stops in an orderly way.
//
// Time counts only while a router reports which hosts it reaches. Without that, a node cannot tell dead
// hosts from a partition, and a minority would expire the majority and speak for the region. No wall clock
// is read, so a wrong clock expires nothing.
//
// Nothing expires while a live node or a running router is older than release 0.5.
//
// # New and restarted nodes
//
// Hosts may all live for less than a day, so the counts must outlive them. A node asks its peers about the
// silent hosts that have not expired here, and adopts higher counts. It also saves its counts in a file.
// Each count names the host's last write, and is void after a later one.
package expiry
