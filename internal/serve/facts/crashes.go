package facts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

// Files in the data directory. A clean stop only removes a file, which works on a full disk.
const (
	runningFile = ".running" // empty; exists from a start until a clean stop
	crashesFile = ".crashes" // one line per crash, with the time of the next start in Unix milliseconds
)

const (
	maxCrashes      = 100
	maxCrashesBytes = 4 << 10
)

// crashes are the times of the starts that followed no clean stop, the oldest first.
type crashes []time.Time

// readCrashes returns the recent crashes, including one that has ended the last run. It takes
// a missing or damaged file for no crashes.
func readCrashes(dir string, now time.Time) crashes {
	text, _ := statefile.Read(filepath.Join(dir, crashesFile), maxCrashesBytes)
	c := parseCrashes(string(text), now)
	if _, err := os.Stat(filepath.Join(dir, runningFile)); err == nil {
		c = append(c, now)
	}
	return c[max(0, len(c)-maxCrashes):]
}

// parseCrashes skips invalid lines, old crashes, and those of the future: the clock was set back.
func parseCrashes(text string, now time.Time) (c crashes) {
	for line := range strings.FieldsSeq(text) {
		ms, err := strconv.ParseInt(line, 10, 64)
		if err == nil && ms <= now.UnixMilli() && ms > now.Add(-window).UnixMilli() {
			c = append(c, time.UnixMilli(ms))
		}
	}
	return c
}

func (c crashes) recent(now time.Time) (n uint32) {
	for _, at := range c {
		if now.Sub(at) < window {
			n++
		}
	}
	return n
}

// markRunning stores the crashes, and the fact that the process runs.
func (c crashes) markRunning(dir string) error {
	err := os.WriteFile(filepath.Join(dir, runningFile), nil, 0o600)
	if len(c) == 0 {
		return err
	}
	var text []byte
	for _, at := range c {
		text = fmt.Appendln(text, at.UnixMilli())
	}
	return errors.Join(err, os.WriteFile(filepath.Join(dir, crashesFile), text, 0o600))
}
