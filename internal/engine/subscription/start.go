package subscription

import (
	"strconv"
	"strings"
	"time"
)

// machineStart identifies one start of this host.
type machineStart struct {
	id string    // the kernel's boot id; empty if it cannot be read
	at time.Time // time of the start; zero if unknown
}

// String returns ID@NANOSECONDS, the format of the journal.
func (s machineStart) String() string {
	if s.at.IsZero() {
		return s.id
	}
	return s.id + "@" + strconv.FormatInt(s.at.UnixNano(), 10)
}

func parseStart(text string) machineStart {
	id, at, _ := strings.Cut(text, "@")
	s := machineStart{id: id}
	if ns, err := strconv.ParseInt(at, 10, 64); err == nil {
		s.at = time.Unix(0, ns)
	}
	return s
}

// startError is the greatest difference between two readings of the same start time: a
// reading takes some microseconds.
const startError = 100 * time.Microsecond

// same reports whether both are certainly the same start. It compares the boot ids, or the
// times if a boot id is missing.
func (s machineStart) same(o machineStart) bool {
	if s.id != "" && o.id != "" {
		return s.id == o.id
	}
	return !s.at.IsZero() && !o.at.IsZero() && s.at.Sub(o.at).Abs() <= startError
}
