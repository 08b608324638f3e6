// Package startup delays a program's first garbage collection from a heap of 4 MiB to one of 8 MiB.
// A program imports it for this side effect. It does nothing if the environment sets GOGC.
//
// Packages allocate about 4 MiB while they initialise, and keep most of it. Collections at that time
// free little, but take a fifth of the CPU time of a short command.
//
// Go initialises a package after its imports, so this one must import very little.
package startup

import (
	"os"
	"runtime"
	"runtime/debug"
)

func init() { delayCollection(debug.SetGCPercent) }

// delayCollection doubles GOGC until the next collection. Go's smallest heap grows with GOGC.
func delayCollection(set func(percent int) (previous int)) {
	if os.Getenv("GOGC") != "" {
		return
	}
	garbage := new(*byte) // a small object without pointers could share its block with a live one
	runtime.AddCleanup(garbage, func(previous int) { set(previous) }, set(200))
}
