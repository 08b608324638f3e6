// Package testmain prepares the process of a package's tests. Call its functions in TestMain.
package testmain

import (
	"flag"
	"os"
	"strconv"
	"testing"
)

// Overlap lets n parallel tests run at once, and not only one for each processor. It is for tests that
// mostly wait. The flag -parallel overrides it, and so does -short: under the race detector, tests
// mostly compute.
func Overlap(n int) {
	flag.Parse()
	chosen := testing.Short()
	flag.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "test.parallel" })
	if chosen {
		return
	}
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err)
	}
}

// UseSystemTools appends the folders of sh, sleep and the other basic utilities to PATH. It is for
// tests of code that runs a user's shell commands.
func UseSystemTools() {
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/bin:/bin"); err != nil {
		panic(err)
	}
}
