// Package expiry decides when a short-lived host has expired and when it is retired, and evicts it a day
// later.
//
// An expired host raises no alarm, and counts neither for readiness nor for barriers. A retired host does
// not count in the pool's rule either, so it causes no spill. Both are guesses, so they write no row: each
// node keeps its own count, and a host is back as soon as it speaks.
//
// # The rule
//
// A node counts how long each short-lived host has been silent. The count starts again when membership
// finds the host alive, when a write of it arrives, or when a router reaches it. Each short-lived host
// that joins replaces the one that has been silent longest.
//
//	expired  after a minute, or once it is replaced; in both cases a router's later report must agree
//	retired  after ten minutes, or once it has expired and is replaced
//
// A host is retired at once if its node stops in an orderly way, or if its rows come from a checkpoint.
//
// Without a router's report, a node cannot tell dead hosts from a partition, and a minority would expire
// the majority and speak for the region. So a count passes the minute only with such a report, and rises
// further only while they arrive. No wall clock is read, so a wrong clock expires nothing.
//
// # New and restarted nodes
//
// Hosts may all live for less than a day, so the counts must outlive them. A node asks its peers about the
// silent hosts that are not retired here, and adopts higher counts. It also saves its counts in a file.
// Each count names the host's last write, and is void after a later one.
package expiry
