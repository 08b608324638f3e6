// Package host groups what a process needs from its operating system, and small tools that any layer
// may use. These packages know neither the engine nor the tiers.
//
//	identity   certificates and mutual TLS, by which processes authenticate each other
//	network    opens sockets, behind an interface that tests can replace
//	file       reads and writes configuration, state, text and CSV files
//	system     asks the operating system about accounts, boots and mounts, and writes to its journal
//	timing     retries, periodic checks and wake-ups
//	terminal   safe text and full-screen output for terminals
//	goruntime  tunes the Go runtime's use of CPUs and memory
//	exit       the program's exit codes
//	spelling   suggests known names for a misspelt one
//	varint     encodes sequences of varints and strings
package host
