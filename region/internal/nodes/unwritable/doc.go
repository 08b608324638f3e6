// Package unwritable tells a region which of its nodes cannot write, and accepts drains for such a
// node. It needs no write for either.
//
// A node cannot write while its disk refuses writes or hangs, and for a short time afterwards. It
// cannot report a failed check then, so package evidence lowers the rank of its machines.
//
// # Notes
//
// Such a node repeats a note to each connected peer. A peer forgets the note when the node ends it, or
// is connected and does not repeat it. So the note of a node that is down stays. A healthy region sends
// nothing.
//
// Disks often fill together. A node that gets a new note therefore tests its own disk, and all notes
// count once one of them is a second old. So the nodes lose their rank at the same moment, which moves
// no traffic.
//
// # Drains
//
// A drain that cannot be written becomes part of the note, and each node shows it as if it were in the
// rows. The node writes it as soon as it can. To survive a restart, the drain also goes into a file
// whose space was allocated before. If that fails too, as on a read-only disk, the caller is told.
package unwritable
