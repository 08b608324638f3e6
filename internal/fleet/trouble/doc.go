// Package trouble determines what is wrong with a fleet. [Find] compares the roster, which lists every
// process that should run, with the facts that the processes and their observer report. Package
// router/health collects both.
//
// Users know a [Trouble] as an "alarm". In the code, an [Alarm] is only a trouble that a process
// finds itself, and an "alert" is a Prometheus rule.
//
// The package keeps these rules:
//
//   - A process in the roster that does not answer is a trouble until it answers or is removed.
//   - A trouble claims only what a fact shows. "Not running" needs a closed port, and "running"
//     needs an answer, or a peer that is in contact with the process.
//   - No trouble clears by getting worse: a process's last report stays while it does not answer.
//   - One cause is one line. Troubles that follow from another one are its effects, at most 50.
//   - No suggested command has a flag that skips a guard. The guard's error names that flag.
//
// A trouble is a row of the [Table] and its arguments. Its text is built last, and nothing parses
// it. The commands, the page, alerts and events only print troubles. Kinds are stable across releases.
// Write each row for an operator who was just woken up: name the process, what is wrong, the effect,
// and the next step.
//
// # Thresholds
//
// A fact becomes a trouble at these limits:
//
//   - An fsync takes 2 s ([MaxFsync]).
//   - A clock is over 5 s ([MaxClockGap]) from the median of the regions, global nodes and routers.
//     The nodes of a region also compare their clocks more closely.
//   - A certificate expires within 14 days, or within a third of its validity if that is shorter.
//   - An automatic renewal is late by a fifth of the certificate's validity, or by an hour if that
//     is shorter. Overdue renewals with the same root cause are one trouble, with the first expiry.
//   - The last confirmed report of a region that answers is 30 s old.
//   - A process crashes, or is declared dead, 3 times in ten minutes ([MaxCrashes], [MaxDeaths]).
package trouble
