// Package alarm determines what is wrong with a fleet. [Find] compares the roster, which lists every
// process that should run, with the facts that the processes and their observer report. Package
// router/monitor/health collects both.
//
// A [Finding] is a problem that a process reports about itself. Find turns it into an [Alarm], which
// also has a place and an age. An "alert" is a Prometheus rule.
//
// The package keeps these rules:
//
//   - A process in the roster that does not answer is an alarm until it answers or is removed.
//   - An alarm claims only what a fact shows. "Not running" needs a closed port, and "running"
//     needs an answer, or a peer that is in contact with the process.
//   - No alarm clears by getting worse: a process's last report stays while it does not answer.
//   - One cause is one line. Alarms that follow from another one are its effects, at most 50.
//   - The first line is the most severe, and among those the worst for traffic. Its title names cause and place.
//   - No suggested command has a flag that skips a guard. The guard's error names that flag.
//     The exception is leave for a dead worker, whose step states the guard's condition.
//
// An alarm is a row of the [Table] and its arguments. Its text is built last, and nothing parses
// it. The commands, the page, alerts and events only print alarms. Kinds are stable across releases.
// Write each row for an operator who was just woken up: name the process, what is wrong, the effect,
// and the next step.
//
// # Warnings
//
// A [Warner] finds problems that must stop no script: a spill, an app that is short of healthy machines or
// whose errors have risen sharply, a route with settings at some edges only, and what processes report as a
// warning. Its results have the form of alarms, but rows, lists and wire fields of their own, and no effects.
// Routers save only each [Failure]: they find the other warnings again from the facts.
// [Problems] puts alarms and warnings in one order, and [Headline] sums them up for status, top and the page.
//
// # Thresholds
//
// A fact becomes an alarm at these limits:
//
//   - An fsync takes 2 s ([MaxFsync]).
//   - A clock is over 5 s ([MaxClockGap]) from the median of the hosts. A host has one vote, and an
//     edge has none. Certificates are judged by that median, so a wrong clock is not shown as their expiry.
//     The nodes of a region also compare their clocks more closely.
//   - A certificate expires within 14 days, or within a third of its validity if that is shorter.
//   - An automatic renewal is late by a fifth of the certificate's validity, or by an hour if that
//     is shorter. Overdue renewals with the same root cause are one alarm, with the first expiry.
//   - The last confirmed report of a region that answers is 30 s old.
//   - A process crashes, or is declared dead, 3 times in ten minutes ([MaxCrashes], [MaxDeaths]).
package alarm
