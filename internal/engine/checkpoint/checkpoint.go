// Package checkpoint copies a node's database continuously, so that it can be
// restored as of a point in time.
//
// Litestream makes the checkpoints. It uses its own build of SQLite, and two builds
// that open one file in one process corrupt it. So Litestream runs in a child
// process of the same binary (package writer), which the Supervisor of the node
// controls. It kills a child that sends no status or lets the database's
// write-ahead log (WAL) grow too long, restarts the WAL, and then starts
// another child. If the child crashes, only the checkpoints of a moment are missing.
//
// Every incarnation of a node copies to its own folder, named by node, boot and
// random bits. So two processes with the same node name never write to the same
// chain of checkpoints, and no lease is needed.
//
// The subpackages write, store and read the checkpoints:
//
//	writer     the child process that copies a database with Litestream
//	address    parses the place of checkpoints: a directory, or s3://BUCKET/PREFIX
//	storage    stores the files in a directory or an S3 bucket
//	chain      reads the checkpoints of one incarnation, finds damage, and restores a database
//	retention  decides which files are merged and removed, by age and to stay within the size limit
package checkpoint
