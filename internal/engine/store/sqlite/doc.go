// Package sqlite implements the store of a real node: one SQLite database in WAL mode, which one
// process has open.
//
// Replicated tables are ordinary tables under their own names, which any tool can read while the
// node runs. Beside each is a table with metadata, which is empty for most owned tables. Names of
// internal tables start with _fb_, and with _fb_local_ if their rows are not replicated. The log
// (_fb_log) has every changeset, of this node and of others, in order of arrival. It serves peers
// that are a little behind, watches, and the next start of this node.
//
// One connection writes, under the write lock: see writer. Update records what its function
// writes. For users' SQL, triggers do so. They call a function that only the writing connection
// has, so another program cannot change a replicated table unnoticed. Readers have connections of
// their own.
//
// A write takes this way:
//
//	Update, Exec  run the transaction (local.go)
//	commitLocal   make a changeset of the rows that changed
//	admit         check the limit on rewrites (admission.go)
//	commit        write the log and commit, for all waiting writes (write.go)
//	publish       pass the changeset to feeds, and to replication, which pushes it
//	Push          at each peer: merge the changeset (push.go, merge.go)
//
// Package ddl decides how the tables of users change, and when. This package carries that out: see
// catalogue.
//
// If the disk fails, writes return its error. After a failed fsync, when it is unknown what is
// durable, the store refuses all further writes (see [DB.Failed]), and the process should exit.
//
// # Cost of a row
//
// Every row reaches every node of its region, so its cost counts up to 256 times. That is why
// owned rows have no metadata (the position of their node is enough), and why the log has one
// entry per changeset instead of an index of rows by changeset. Measured with SQL alone, for
// rows of 200 bytes, 100 per transaction, on tmpfs and two shared cores:
//
//	layout                          CPU per row  pages per row
//	the row alone                   8.2 µs       0.90
//	with metadata beside it         15.1 µs      1.62
//	with an index by changeset too  22.6 µs      2.36
//
// Metadata is not in the user's table, because SELECT * would show it. A write runs in its
// caller's goroutine, because one goroutine that writes for all would cost two handoffs per
// write.
//
// # Withheld records
//
// A record that was received but cannot be put into its table is withheld. It counts as
// received, other nodes get it as usual, and a later record of the same row replaces it.
// [store.Reason] lists the reasons, and when each is checked again. A record of an unknown
// table is applied as soon as the table is defined. Discarding a record drops its values and
// keeps a stub, which still counts as received and is replaced if the whole record arrives.
// A late record is the exception: no other node gets it.
//
// Only the bad record is withheld, never its batch. A full disk, an I/O error or a shortage of
// memory withholds nothing. At most 64 MiB of one node's records are withheld
// (Config.MaxWithheld). Beyond that, all its changesets are rejected and the node raises an
// alarm, until records are released or discarded.
//
// # Memory
//
// A global node has one database for each region. It sets Config.Cache so that each has 64 KiB
// of page cache per connection, and as much for its newest changes.
package sqlite
