// Package worker is the daemon of a worker: it keeps the node's rows equal to what runs on this
// host. Its user gives it a [Source], which is a list of machines and a signal that the list has
// changed. The package needs neither SQLite nor cgo.
//
// The daemon connects to the node and reconnects, follows its instructions, runs health checks,
// and writes only what differs from the node's rows. It keeps no file: after a restart it reads
// those rows, and writes nothing if they are right. It promises:
//
//   - The failure of a source ends no started machine: only evidence against the machine does.
//   - A machine that cannot be published is left out and named. The others continue.
//   - A machine that keeps changing costs a bounded number of writes. A write that takes traffic
//     away is never delayed.
//   - If a source comes back without its machines, they stay while they run.
//   - A worker has one daemon.
//
// Anything that needs an operator is a [Problem], which the node shows as an alarm.
//
// The daemon follows each source's events, and compares everything with the node's rows every 30
// seconds. Each machine names its source in its traits. The daemon does not touch machines that
// were published by hand. If an operator withdraws a machine that a source lists, the daemon
// publishes it again within 30 seconds, or 45 if it has over 500.
//
// # States
//
// A machine is starting if it is new, was restarted or has another port, and its check has not
// passed yet. It is started once its check has passed, or if it has no check and no [Machine.AwaitedService].
// Later failures change only its health. It is stopping if it was told to stop, and it ends when its source no longer
// lists it. With Verify, a machine that is only renamed keeps its health. After a reboot of the host,
// the node makes each machine stopping until it is listed again, unless it is asleep or [Machine.Fixed].
//
// A failing machine is a last resort only if its ports have stayed open, because another program may have
// taken one. So the daemon watches the TCP ports of each started machine that has a Check, or, with
// [Source.Verify], a Health. If one has closed, the machine gets no traffic until it passes or is replaced.
//
// # Names and addresses
//
// A machine's id is NAME.WORKER.REGION, so all hosts may use the same names. If two sources of one
// host use the same name, the second machine is left out.
//
// A machine is left out if the name of its app is invalid, or two of its services have one name. The daemon
// changes no name, because two names could then become one app. See also [Machine.Origin].
//
// A machine without an address gets the configured address, or else the one that the node
// advertises. A machine with only a loopback address is left out, unless the host's address is a
// loopback address too.
//
// # Drains and moves
//
// To take the traffic from a machine, list it as [Stopping], or with weight 0. To move it within the
// region, call [Daemon.TakeOver] on the new worker. For another region, first call [Daemon.Move] on the
// old worker. A move keeps the machine's id, so it needs a source that is not Local.
//
// # Failures
//
//   - While a source is unavailable, its machines stay and their checks continue. The daemon retries
//     with pauses of up to 10 s. If the node has restarted too, hand-overs on this host wait for the
//     source, or for `firebreak machine confirm`.
//   - If a service file becomes invalid, its machine stays as it was, unconfirmed.
//   - If another worker takes a machine over, or the machine is destroyed, the daemon withdraws it.
//     The built-in sources never stop a container or process.
//   - While the daemon is down, its machines stay, and the node raises an alarm within 40 s.
//   - While the node is down, the daemon waits, and then writes what has changed.
//
// # The guard against mass removal
//
// A source that has restarted may have forgotten what runs: see [Forgetting]. So the daemon distrusts
// the first list after a failure of the source, and after its own start. If that list is empty, or is
// missing more than half and more than 10 of the source's machines, the started ones stay, unconfirmed.
// The daemon also keeps the machines of a source that was removed from the configuration. `firebreak
// machine withdraw --missing` ends both kinds. Machines that end while the source answers are withdrawn
// immediately, however many there are.
//
// # Unconfirmed machines
//
// A machine is unconfirmed while the guard holds it, and, with [Source.Verify], while its source
// fails or cannot describe it. It keeps its own check, but cannot become started. It ends when its
// ports refuse connections, or a new machine takes one of them. After a minute it ranks like a machine
// that warns. If its source lists it again, it continues as usual.
//
// With Verify, the row also has the check, unless that has a command, a header or a query, or the
// source says that the machine fails. So the next daemon can run it without the source, and so can the
// node while the daemon is down or hangs.
//
// # What a check prints
//
// The output of a check may have secrets, so only the daemon's log gets it, when the row of a machine
// that warns or fails is written. The row has a cause in fixed words, such as "HTTP 503" or "connection
// refused", if the daemon recognizes one. URLs in results and problems lose their credentials and query.
//
// # Large changes
//
// The daemon writes a large change in parts of 500 machines, and follows checks and sources in between.
// A machine that fails, stops or ends goes before the parts that wait. If its app waits for a new machine
// too, one such machine goes with it. A later change of up to 250 machines also goes first.
//
// # The limit on writes
//
// The daemon writes immediately that a machine fails, stops, ends or has weight 0. For all other
// changes, a machine has a burst of 10 writes, and then one every 15 seconds. A normal start needs
// two. After the burst, a flapping check or a crash loop costs 8 writes a minute, and never more
// than 16.
//
// A crash loop may create a new id each time. So each app has the same allowance for machines that
// end within 5 seconds. While it is used up, a new machine of that app on this host is published
// only after it has run for 5 seconds.
//
// The exported API of this package stays backward compatible.
package worker
