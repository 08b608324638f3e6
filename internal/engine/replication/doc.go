// Package replication decides when a node asks a peer for changesets that it is missing, and
// defines the messages of replication. A Core decides for one node, or for one shard of it.
// It is a pure value: its methods tell it what happened and when, and Ready returns what to
// do. It has no goroutine, clock or I/O. Package runner drives it with a store and a mesh,
// and the simulator with its own.
//
// This comment describes the whole protocol by which the nodes of a cluster (a region, or the
// global nodes) reach the same rows. Packages runner, store and store/merge carry out parts of
// it. Package record has the encoding of rows, and docs/reference/replication.md the
// guarantees for users.
//
// # State of a node
//
//   - An incarnation is one start of a node: its name, a rising number (the boot) and 64
//     random bits. It is higher than all earlier ones that the node and its peers know.
//   - A changeset is what one transaction wrote, or a part of that: at most 1,000 records and
//     1 MiB. An incarnation numbers its changesets from 1 (the sequence).
//   - The position of each node is an incarnation and a sequence. That node's owned rows are
//     stored here exactly as they were at that position.
//   - The version vector has, for each incarnation, the last sequence with shared rows that
//     was received. All earlier ones were received too.
//   - A tombstone stands for a deleted shared row. A deleted owned row leaves nothing.
//   - The tombstone horizon has, for each incarnation, the last sequence whose tombstone was
//     dropped here. For each shared table, it has the highest timestamp of those tombstones.
//   - The log has the latest changesets in order of arrival: as many as fill a quarter of the
//     database, and at least 16 MiB. A changeset stays longer if a watch has not read it yet.
//     The log has at most 100,000 changesets and about 256 MiB.
//
// The positions and the vector together are what a node has received. A write has arrived if
// the position of its node is at least as high. Two nodes are equal if they have received the
// same, and the hashes of their rows match. Global nodes have a database and a shard for each
// region, with ranked rows only.
//
// # Commit and push
//
// An SQL transaction that does not fit into one changeset becomes several consecutive ones
// with the same timestamp. The node commits them together. Nothing marks them, so peers apply them
// like any others. Timestamps come from a hybrid logical clock, and are higher than the timestamp of
// the row that they replace.
//
// A node pushes each of its changesets once to every connected peer. A peer that is at the
// preceding position applies it in one transaction. Any other peer keeps it, waits 0.1 s in
// case the earlier ones are only late, and then requests them. A push that finds a full queue
// is dropped. If that was the node's own queue, the node then sends its digest to all peers.
//
// A node that writes more than 250 times a second pushes its changesets in batches, every
// 4 ms. A node that receives and sends more than 300 pushes a second pauses after each of its
// own pushes: 0.4 ms for each push a second above 300, and at most 80 ms. It pauses a quarter
// of that after each merge. So in a busy region changesets share frames and commits, and
// arrive up to 0.1 s later. A single writer never causes these pauses.
//
// # Sync
//
// A sync delivers what pushes did not. A node syncs from one peer at a time: when the peer
// connects, when there is a gap in its changesets, and when it has had something for 2 s that
// has not arrived here. To detect the last case, each node sends a digest of what it has
// received to a random peer about every 3 s. If that peer finds that the sender is behind, it
// sends its own next digest back, so a node need not wait until chance picks it. If many peers
// connect together, the node syncs from 8 without a pause and then from one every 3 s. It skips
// those that are known to have nothing new.
//
// The peer answers from one snapshot, in pages of 256 KiB:
//
//  1. Shared rows and tombstones beyond the requester's vector, unless step 3 includes them
//     all and the requester is not below the horizon.
//  2. Its vector and horizon, which the requester adds to its own. If the requester was below
//     the horizon, the answer has listed all shared rows. The requester then drops the rows
//     that the peer has received and no longer has, and sets its late rows aside.
//  3. For each node with a later position, either the changesets in between or all of that
//     node's owned rows, which replace the requester's in one transaction. The peer sends rows
//     if the changesets are not in its log, or if they take more than 1 MiB and more than a
//     quarter of its database.
//
// An answer with step 1 or 2 is applied in one transaction: the requester keeps its pages in
// memory until the last one arrives (see [store.Collector]). Only table definitions are
// applied earlier, so that the tables exist. Beyond 32 MiB the requester applies what it has
// kept, and then each page as it arrives. An answer with only step 3 is also applied page by
// page, because each changeset and each node's set of rows is consistent by itself. A sync may
// be interrupted at any point; the next one delivers the rest.
//
// # Repair
//
// Repair finds rows that were received and later lost. A node compares hashes with a random
// peer every ten minutes. It compares again after about a minute if it found a difference, or
// if the peer had received different shared rows. It always waits at least 1,000 times as long
// as its hashing took, up to an hour. Each difference is logged as an error.
//
// Of two shared rows that differ the later timestamp wins, and a row wins against a missing row.
// Owned rows are fetched from their owner. If the owner is not connected, the node merges the
// peer's copy with its own.
//
// # Start and eviction
//
// A starting node asks its peers for its own rows, takes the latest copy, and opens an
// incarnation above it. Only then does it write. It waits 2 s for peers that do not answer,
// and 5 s for a peer that disconnects while it has a later copy. With an empty disk it waits
// until a peer answers, unless it has no seeds. If its only seed is itself, it waits 7 s for a
// peer to connect. From then on the node's own rows are authoritative: if it finds a later
// copy, it opens a higher incarnation and keeps its rows.
//
// An eviction puts an empty copy of a node's rows above all copies that the peers have. A
// starting node never takes that copy.
//
// # Garbage collection
//
// A tombstone is dropped once the node has run for 7 days since the tombstone arrived, or for
// 12 weeks if a node that was not evicted has been missing for half a week.
//
// A write is late if the vector does not cover it, its timestamp is not above that of its table
// in the horizon, and it would create a row. It is set aside: it counts as received, but only
// an operator can publish it. Other nodes agree because they take vector and horizon together.
//
// A node remembers 1,000 evicted nodes and superseded incarnations. Beyond that it forgets the
// older half, and keeps one boot number in their place, as part of the horizon. A node that is
// not listed counts as evicted below that boot, and its shared writes count as received. A
// node forgets only while all other nodes are connected and it has everything that they have.
// Until then it remembers 10,000.
//
// # Why each rule exists
//
// Each item gives a rule, and then what would happen without it. A, B and C are nodes; x and y
// are rows.
//
//   - A push applies only at the preceding position. Otherwise: A writes changesets 1 and 2.
//     B misses 1 and applies 2, so it shows a state that A never had.
//   - The vector counts by incarnation. Otherwise: A writes x, loses its disk, and writes y.
//     Both are A's first write, so a node that has x never accepts y.
//   - A shared row that the vector covers is skipped, however it arrives. Otherwise: B syncs
//     the delete of x and drops the tombstone. Then the push of x arrives, and x is back.
//   - A sync answer with shared rows is one transaction. Otherwise: A writes x and y together,
//     and then y again. The answer has x in one page and the later y in the next. Between the
//     pages, B shows x without any y.
//   - In a sync, shared rows come before the vector. Otherwise: B takes A's vector, and the
//     sync is interrupted. Row x counts as received, and never arrives.
//   - In a sync, the vector comes before owned rows. Otherwise: B takes A's position, and the
//     sync is interrupted. A's next push applies, and hides that B is missing x.
//   - There is a tombstone horizon. Otherwise: B has x and goes offline. A deletes x and drops
//     the tombstone. B returns, and x is back.
//   - Below the horizon, only rows that the peer has received are dropped. Otherwise: B writes
//     y while offline. A has never seen y, so B drops it, and the write is lost.
//   - Late writes are set aside. Otherwise: B writes x while offline. A deletes x and drops the
//     tombstone. B returns, and x is back.
//   - A tombstone ages only while the node runs, not by the wall clock. Otherwise: A deletes
//     x, and its clock is 8 days ahead for a minute. A drops the tombstone. An older write of
//     x arrives, and x is back.
//   - A tombstone is dropped only once the vector covers it. Otherwise: an interrupted sync
//     delivers it, and its writer's disk is lost. All nodes stay below the horizon forever.
//   - Each start of a node is a new incarnation. Otherwise: A loses its disk and takes its
//     owned rows from C, but not yet its shared row x. B syncs from A, gets A's next write,
//     and never gets x.
//   - A starting node asks for its rows. Otherwise: A loses its disk and writes immediately.
//     B had all of A's rows, and replaces them with that one.
//   - A node with an empty disk waits for a peer. Otherwise the same happens when the network
//     comes up later than A.
//   - A starting node ignores its eviction. Otherwise: A is down and is evicted by mistake. A
//     starts, and its rows are gone.
//   - After its start, a node's own rows are authoritative. Otherwise: A is running and is
//     evicted by mistake, and its rows are gone.
//   - Forgotten entries leave a boot number. Otherwise: B is offline. C is evicted, and A
//     forgets it. B returns, and C's rows are back.
//   - A node that is offline stays listed. Otherwise: B is cut off, and restarts meanwhile. A
//     forgets everything below a later boot, and counts B's shared rows as received.
//   - Nothing is forgotten while a node is missing. Otherwise: C joins on B's side of a
//     partition. On the other side, A forgets 500 evicted hosts and counts C as one of them.
//     C's shared rows are lost.
//   - Nodes repair each other. Otherwise: a bug drops a row on B, and it stays missing there.
//
// # Limits of the guarantees
//
// A transaction of up to 1,000 rows and 1 MiB appears whole at every node: a query that sees
// one of its rows sees the others too, or later versions of them. The exceptions are:
//
//   - A larger transaction commits whole at its node, and reaches the others in parts. Waiting
//     for its version waits for all parts, but reports only the withheld rows of the last one.
//   - A node may lose a large transaction with its disk, or in a power failure before it has
//     acknowledged it. The parts that peers already have remain.
//   - A node that is more than 32 MiB of rows behind, as a new one may be, shows shared rows as
//     they arrive. So does a node after three interrupted syncs in a row, until one completes.
//   - A row that a node withholds is missing from its transaction on that node.
//   - A repair delivers rows individually.
//   - An eviction removes the owned rows of a node's transactions, and keeps their shared rows.
//   - A node that starts with an old or empty disk recovers its owned rows and its shared rows
//     at different times, and may pass them on that way.
//   - Subscriptions and watches report rows one by one, and do not mark where a transaction
//     ends.
//
// Garbage collection has limits too. If 500 other nodes are evicted before an
// evicted node's last shared writes have reached every node, those writes may be lost. If a
// node is missing while 10,000 others are evicted or restart, nodes that joined on its side of
// the partition may count as evicted.
//
// # Messages
//
// Package mesh carries frames, and requests with their responses. Codes are hexadecimal.
// Package record defines varint, string, position, vector, received, changeset and records.
//
// A frame begins with its kind. It has at most 2 MiB, and may take at most 16 MiB of memory
// when decoded. Unknown kinds are skipped.
//
//	01  class push: changesets
//	02  class sync: the digest of what the sender has received, 16 bytes: the sum of
//	    a BLAKE3 hash of each position and vector entry
//	03  class of its content: another frame or a page, compressed with Zstandard
//	    (RFC 8878), without the magic number; pushes use the cluster's newest dictionary
//
// A request begins with 01 and its kind. Between global nodes, 02, a length byte and the shard's
// name come before that.
//
//	01  What have you received?
//	    request:   the requester's digest
//	    response:  a byte that is 1 if the node is caught up; its boot and bits (8 bytes
//	               each); received, which is left out if the digests are equal
//	02  What am I missing?
//	    request:   id of the sync, and page number from 0 (varints); with page 0, a question
//	    response:  04, or 05 for the last page; the page
//	03  What are your hashes?
//	    request:   SHA-256 of the response that the requester itself would give
//	    response:  empty if that matches; otherwise a count (varint), and for each node its
//	               position and the sum of its rows (16 bytes); the vector; the 256 sums of
//	               shared rows
//
// A question is a node name (a string), a count and the numbers of buckets (varints), and
// received. The node name and the buckets are empty, except in a repair or when a starting
// node requests its own rows. A page consists of:
//
//   - shared rows, then changesets from the log; each list is a string of changesets;
//   - a count (varint), and that many hashes of the peer's shared rows: see [store.HashOfRow];
//   - a byte that is 0, or 1 if the vector and the horizon follow, or 2 if they follow and the
//     answer has listed all shared rows;
//   - a count (varint) of sets of owned rows, and for each a position, a byte that is 1 for the
//     last part of the set, and records.
package replication
