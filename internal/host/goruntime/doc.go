// Package goruntime groups the packages that tune the Go runtime for a process that is often idle.
//
//	cpus    runs Go code on one CPU while that is enough
//	memory  limits the heap's growth, and returns memory to the system after a burst of work
package goruntime
