// Package poison gives the program of a node a bug on purpose: while a file exists, the program
// fails on peers' rows of one app. It shows what happens when every node but the writer fails
// on a row. The proxies of package visitor have a bug too, about two other apps.
package poison

import (
	"os"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// App is the app whose rows the bug is about.
const App = fleet.App("poison")

// The apps at whose machines a visitor.Program hangs, and crashes.
const (
	HangApp  = fleet.App("poison-hang")
	CrashApp = fleet.App("poison-crash")
)

// Trip returns what a node's store calls with every row of a peer: it calls
// fail for one of App, while the file is there.
func Trip(file string, fail func()) func(table string, row store.Row) {
	return func(table string, row store.Row) {
		if table != "fleet_machines" || !has(row) {
			return
		}
		if _, err := os.Stat(file); err == nil {
			fail()
		}
	}
}

func has(row store.Row) bool {
	for _, v := range row {
		if v.Data == string(App) {
			return true
		}
	}
	return false
}

// Panic fails in a process that has other nodes too.
func Panic() { panic("deliberate bug, triggered by a row of app " + App) }

// Kill ends the process at once, as a fault in C code does. No recover can prevent it.
func Kill() {
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // of ourselves: it cannot fail
	select {}
}
