//go:build integration

package page

import (
	"flag"
	"fmt"
	"time"
)

var (
	shots  = flag.String("shots", "", "write screenshots to this directory")
	warmUp = flag.Duration("warm-up", 7*time.Minute, "time before the first screenshot; a p99 has enough samples after six minutes")
)

// wait lets the page run for a while.
func (b *browser) wait(d time.Duration) {
	b.t.Helper()
	for ; d > 0; d -= time.Minute { // one call may not take much longer
		b.eval(fmt.Sprintf("new Promise(done => setTimeout(done, %d))", min(d, time.Minute).Milliseconds()), nil)
	}
}
