// Package record defines what nodes replicate. A Record is one whole row, or the
// tombstone of a deleted one. Of two records of a shared or ranked row the one with the
// higher rank wins, whole, in whatever order they arrive. Owned rows need no rank: the
// latest copy of their node's rows counts.
//
// A node numbers its changesets within each Incarnation, which is one start of it. What
// a node has received is the Position of every other node, and a version Vector for
// shared rows. Package replication describes how nodes exchange them.
//
// # Encoding
//
// Stored files, other releases and clients depend on the following bytes, so they must never
// change by accident. testdata/golden.json has examples.
//
// A varint is an unsigned LEB128 number in its shortest form. A string is a varint length
// followed by that many bytes. Fixed-size numbers are big endian. Codes are hexadecimal.
//
// A value is a type byte and its data. TEXT may contain NUL and bytes that are not UTF-8.
//
//	00  NULL     no data
//	01  INTEGER  8 bytes, two's complement
//	02  REAL     8 bytes, IEEE 754
//	03  TEXT     a string
//	04  BLOB     a string
//
// The cells of a row are its columns outside the key, in ascending order of column id: for
// each, the id (8 bytes) and the value. A column is left out if and only if it has its
// constant default, or is NULL and has no such default. Generated columns have no cells.
//
// A key is the key columns in order, each a type byte and its data. An INTEGER has its sign
// bit flipped. In TEXT and BLOB, 00 is written as 00 ff, and 00 01 marks the end. So keys
// sort as they do in SQLite. A key contains no NULL and no REAL.
//
// An incarnation is the node's name (a string), boot and bits (8 bytes each). As text it is
// node/boot/bits. A timestamp is 48 bits of Unix milliseconds and a 16-bit counter: see package
// hlc.
//
// # Ids
//
// An id is the first 64 bits of SHA-256 over the fields below, with names in lower case and
// types in upper case. The number distinguishes definitions that have the same name.
//
//	table   name; kind ("owned", "shared" or "ranked"); count of key columns (varint);
//	        name and type of each; number (8 bytes)
//	column  table id; name; type; default as a value, or as TEXT if it is an expression;
//	        a byte that is 1 for an expression; number (8 bytes)
//
// # Ranks
//
// Ranks are compared as bytes. The node and the rank columns are encoded as in a key; the
// other fields have 8 bytes each.
//
//	owned   boot, bits, sequence
//	shared  timestamp, node, boot, bits
//	ranked  rank columns, node, boot, bits, sequence
//
// The part before the node is the record's order. Only the order is sent with the record;
// its changeset has the rest.
//
// # Content hashes
//
// The content hash of a record is the first 128 bits of keyed BLAKE3 over the table id, the
// key and the rank (both as strings; the rank is empty for owned rows), a byte that is 1 for
// a tombstone, and the cells. The BLAKE3 key is SHA-256 of the fleet's name, a zero byte and
// the cluster ("global" or "region/NAME").
//
// Nodes compare sums of these hashes modulo 2^128: one sum for the owned rows of each node,
// and one for each of 256 buckets of shared rows. A row's bucket is the 32-bit FNV-1a hash of
// its key, XOR the table id, modulo 256. The sums do not include tombstones.
//
// # Changesets and positions
//
//	position   incarnation; sequence (varint)
//	vector     count (varint); positions
//	received   count (varint); the position of each node; the vector
//	changeset  incarnation; twice the sequence, plus 1 if the previous position follows
//	           (varint); if so, its boot and bits (8 bytes each) and sequence (varint);
//	           Unix milliseconds (zigzag varint); records
//	records    count (varint), at most 1,000; each record
//	record     table id (8 bytes); kind (1 owned, 2 shared, 3 ranked, plus 80 for a delete
//	           and 40 for a stub); key, order and cells (strings)
//
// A delete has no cells. In place of its cells, a stub has the content hash (16 bytes) and the
// reason why it was withheld. A changeset with sequence 0 is an eviction, which any node may
// send.
//
// Two special entries stand for what [Received.Forget] has dropped. In received, a position
// without a node name applies to all nodes that are not listed. In a vector, an entry with
// boot 0 has a boot as its sequence, and says that all earlier incarnations of its node were
// received completely. If it has no node name, it says so of all nodes without such an entry.
//
// In a tombstone horizon, an entry with boot 0 and no node name may have a table id as its bits.
// Its sequence is the highest timestamp of that table's dropped tombstones.
package record
