// Package recovery keeps a node that has lost its database from passing for a new one, and restores
// checkpoints when an operator asks for it.
//
// # Evidence
//
// Only data that nobody would send again counts: users' tables, and machines that no source lists.
// A marker file outside the data directory says that the node had such data. The node's newest
// checkpoint says exactly how much. The node reads that checkpoint at its start, unless it was
// made from the database that the node has opened. Evidence of an earlier generation is ignored,
// because a reseed has abandoned that data.
//
// # Waiting
//
// Until a peer has what the evidence shows, the node raises an alarm and writes no checkpoints. So
// the earlier ones stay the newest, and none expires. A node with an empty database also writes no
// rows, because its first write would replace all its owned rows on every disk that returns. A
// short-lived host is exempt from that: no operator looks after it.
//
// # Restoring
//
// A checkpoint is merged like the disk of a peer that returns: the node opens it as a second
// database, and syncs from it. No process restarts, the generation stays, and later writes win.
// Any node may have the latest copy of another's rows. So the operator's command first holds all
// nodes, then lets each merge, and then releases them. The machines of sources and daemons come back
// with the trait Restored.
//
// A node merges no checkpoint of a later generation. It reports it, and the operator's command restarts
// the nodes in that generation.
package recovery
