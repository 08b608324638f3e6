// Package canary decides which proxy gets an app's changes first, and when the others get them.
// A bad row can crash or hang every proxy that installs it. But proxies also die for other
// reasons, and the router cannot tell why. So it blames no row and no proxy, and keeps the cost of
// a wrong guess small and short. Only a proxy that checks itself is a canary.
//
// # Rules
//
// The rules apply to each app in each region, at each router.
//
//  1. An app's changes go to the quickest proxy. When a proxy that has them answers, however
//     late, all get them. Later changes of the app wait for that answer.
//  2. After 250 ms, or when that proxy is gone, the next one that has just answered a ping gets
//     them too. It gets one app at a time, so that a bad app does not block another.
//     If the first proxy has crashed and returns, it gets the remaining apps together, once.
//  3. If two proxies have not answered, that app waits in that region. Nothing else does.
//  4. One more proxy tries the newest rows: one of the two after 2 s, or any other after 10 s
//     if both are gone or a row that they got has changed. These pauses double, up to 1 and 5
//     minutes. No further proxy is tried while such tries have lost a quarter of the proxies.
//
// A proxy whose check fails gets the previous rows back, and counts as gone. Each of the first four
// failed checks halves the pause of the two, so checks that fail by chance cost half a second. A
// proxy whose host is cut off is gone after 15 s.
//
// A good change costs one round trip to the canary, and its check. A canary that dies adds up to
// 250 ms and two round trips. If two proxies die by chance with the same changes, that app stops
// for 2 s, or for 10 s if neither returns. A bad row costs two proxies per router, and one more
// after each pause if those never return.
//
// # Homes
//
// A proxy is at home for the changes of its home region, and foreign for all others. These rules
// override the first four. Without homes they do nothing.
//
//  5. A trial begins at home if a canary works there, else at a proxy without a home, else at a
//     foreign proxy that would load the change (Core.loaders). It leaves home only when it is
//     overdue, and no further proxy at home may try it.
//  6. No foreign proxy gets rows that were tried at home, or by two other proxies.
//  7. The last working canary of a home does not get rows with which another one was lost. A
//     failed check or a goodbye is no loss. Nor is a proxy that may have been dead before: see
//     Core.pingPair.
//  8. A home waits for nobody else. Without a working canary, its proxies get changes at once. A
//     canary that returns begins their trials anew. A busy canary gets changes after 400 ms, or at
//     once if it is the only one, unless their app is on trial already. All proxies at home get a
//     withdrawal (a machine has failed or ended) after 750 ms, if the order of changes allows it.
//  9. An answer at home passes a change only there. It then soaks: other proxies get it once a canary
//     at home answers again, a second later. If none does, its app waits. Withdrawals and takeovers
//     do not soak, and a soak ends early with the last machine that other proxies use.
//
// Rules 6 and 7 have no timeout. They hold until a proxy passes the rows, their machines are
// withdrawn, the lost proxies appear at another router, or an operator decides.
// They apply to a withdrawal only once it has cost two proxies.
//
// # Verdicts
//
// A proxy may take its home's changes from a node, and apply them after a second whatever happens here.
// It then has two connections: see Part. A change that has passed tells it "go", and one on trial "try".
// Verdicts extend its second while a canary reports Progress, and hold a change once a canary was hurt:
// it reported that it is Hung, failed its check, or closed its connection soon after the try. A missing
// answer does neither, because the network may have lost it.
//
// # The order of changes
//
// A trial has all untried rows of its app, so proxies move from one state of the region to a later
// one. Two kinds of change can overtake a trial: a withdrawal at home, and a row that returns to its
// passed version. They do so only if no untried machine takes traffic, or if the app waits (rule 3).
// A machine that has lost its address passes at once, whatever else waits.
// A machine that is only stopping may still answer, so its withdrawal first gives a late canary 15 s.
// While canaries answer within 10 s, a deploy that starts a machine before it stops another leaves a
// proxy one of them.
//
// # When no canary works
//
// A canary does not work if its last two checks have failed, or while it is late. It is late when
// its answer has been outstanding for a second, or for its Hello.Patience if that is longer (5 s
// for an edge). If no canary of an app works, the router prefers current data to protection, and
// sends the changes to all proxies without a trial:
//
//   - New changes go after 10 s, if three or more canaries are late or have disconnected in the
//     last 10 s. They go sooner once each of those has not answered for 10 s. See
//     Core.expectsReturn.
//   - The first changes of an app in a region go after 2 s, if a canary that watches the app has
//     not subscribed there yet. See Core.expectsSubscriber.
//   - Other new changes go immediately.
//   - Changes that are on trial go after 10 s, unless a second proxy has them and still hangs.
//
// A canary that answers or returns meanwhile tries the changes as usual. Such a wait has no Hold,
// because no proxy has received the rows. If the router itself does not run for more than 1.25 s,
// these timeouts restart, which extends them by a minute at most.
//
// The router saves its canaries every 10 s, in canaries.json in its data directory. After a
// restart it counts them as just disconnected. It saves holds and denials every second, in holds.json.
//
// # While an app waits
//
// Proxies keep the machines that they have. Once the wait has lasted a second and both proxies are
// late, the app's answers age and are no longer complete. After 15 s in which other proxies did
// answer, the wait raises an alarm. A router that is short of CPU defers it: see Core.Starved.
//
// # Limits
//
//   - Connections with the same certificate name count as one proxy that returns, so a bad row
//     reaches all of them in turn.
//   - A bad row is caught only if it hurts the canary before the canary answers, or at home
//     within a second after that.
//   - A row that goes to all without a trial counts as good, so a bad one costs every proxy. With
//     only one or two canaries, that happens if they are late or reconnect when the row arrives.
//     It also happens if the app has watchers at a router, but no canary among them. Canaries that
//     connect to that router later get the row too.
//   - Each app with a bad row costs its own two proxies. If a slow proxy disconnects while it tries
//     more than 32 apps, one more proxy gets all of them, once. A bad row then costs three.
//   - The apps of a smaller batch take one check each if their proxy hangs, fails its check, or
//     does not return under its name: see retryState.
//   - An app's lost proxies are remembered for 10 minutes after the last try, even if the bad
//     machine is withdrawn.
//   - After a restart, the router tries every row again that is missing from its last-good file,
//     unless it is held or denied. It has no previous version of such a row, so a canary that fails
//     its check may lose that machine until the row passes. The pauses of rule 4 begin anew.
//   - A new proxy starts with the rows that the others have. If the router has no good list of an
//     app yet, an edge waits up to 15 s for one before it writes its first file.
//   - Two things never have a trial: the coverage of regions, and the end of a machine that the
//     router learns from a first list or from the directory.
//   - A dishonest proxy can let a bad row through. Two dishonest certificates can make an app wait
//     until an operator releases it. One is enough if it claims a home with at most one other canary.
//   - A watch sends up to 256 machines of an app at a time, the serving ones first. If a withdrawal
//     and its replacement fall into different batches, a proxy may have neither for one trial.
//   - A withdrawal that crashes proxies costs all of them at home.
//   - The first canary passes a version that it has skipped because its node has a later one. A proxy
//     that takes its home from the router loads that version until the later one passes.
//   - A proxy at home counts as loading its region's rows, also while that region is drained. An
//     edge counts as loading every app that it watches.
//   - A new route can pass on a canary that loads its machine, but no routes.
//
// # Use
//
// A change takes this path:
//
//	Core.Note    its region reports it
//	Core.Take    a proxy's watch takes it in a batch
//	Core.Answer  the proxy has passed its check
//	Core.Orders  the region takes the order to send it to all
//
// The Core does no I/O and has no clock: call Advance before each other method, and at least
// once a second. No query sets a timer: Core.schedule lists the times at which a rule may change its mind.
//
// This package is not a supported API: any release may change it.
package canary
