// Package issuing tests fleets of real processes that have joined with tokens: many joins at once,
// renewals under traffic, and revocations.
package issuing
