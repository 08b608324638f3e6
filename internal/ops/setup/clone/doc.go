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
//
// The last two verdicts are saved, so the copy stays down while the original restarts. An edge has no
// address, and neither has a role that advertises a DNS name or the address of a NAT. If their copy
// keeps the machine id, only the alarm alarm.NameDuplicate shows it.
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
