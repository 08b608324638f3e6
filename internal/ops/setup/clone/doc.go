// Package clone keeps a copy of a host's disk from acting as the original. It applies to roles that
// have joined with a token; a hand-made certificate may be moved or shared on purpose.
//
// A role is a copy in these cases:
//
//   - Its machine id differs from the recorded one. See package machineid.
//   - It has left the address at which it ran, and another process answers there with its host key.
//     The role asks before it starts, and for a day while it runs. So an original that was off when
//     its copy started gets its name back.
//   - It has left that address with this start, and a peer refuses it because its name is in use.
//   - It is an edge, and a router lists another running edge with its host key. That one has started
//     earlier and runs on for 20 s, or has returned to the address that this one has left in the last day.
//
// The last three verdicts are saved, so the copy stays down while the original restarts. Another role has
// no address if it advertises a DNS name or the address of a NAT. If its copy keeps the machine id, only
// the alarm alarm.NameDuplicate shows it.
//
// # Files
//
// The record is X.machine.json, beside the host key X.host.key. It names that key, because the key may
// have been replaced without the record. A missing or damaged record shows nothing, and the next start
// writes a new one.
//
// The worker daemon and its hooks may not read that directory, so 'firebreak join' also writes
// worker.machine.json beside worker.toml. Without it they wait for the copy's node, which never starts.
package clone
