package docker

import (
	"maps"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// stoppingFor is how long a container counts as stopping, unless its stop timeout is longer. One
// that still runs then has ignored the signal. No event tells the timeout of "docker stop -t", so
// this is generous.
const stoppingFor = 5 * time.Minute

// signals has the last time at which each signal was sent to a container.
type signals map[int]time.Time

// stop knows whether a container was told to stop since it last started.
type stop struct {
	sent signals

	// From the last inspection.
	started time.Time
	signal  int // the container's stop signal
	limit   time.Duration
}

func (s *stop) add(sent signals) {
	if s.sent == nil && len(sent) > 0 {
		s.sent = signals{}
	}
	maps.Copy(s.sent, sent)
}

func (s *stop) update(c *container) {
	s.started, s.signal = c.State.StartedAt, signalNumber(c.Config.StopSignal)
	s.limit = max(stoppingFor, time.Duration(c.Config.StopTimeout)*time.Second)
	if c.State.Status == "stopping" && !s.told().After(s.started) {
		s.add(signals{s.signal: c.asked})
	}
}

// told returns when the container last got a signal that ends it. Others, such as SIGHUP for a
// reload, do not count.
func (s *stop) told() time.Time {
	asked, killed := s.sent[s.signal], s.sent[int(syscall.SIGKILL)]
	if killed.After(asked) {
		return killed
	}
	return asked
}

// holds reports whether the container is stopping.
func (s *stop) holds(now time.Time) bool {
	told := s.told()
	return told.After(s.started) && now.Before(told.Add(s.limit))
}

// signalNumber reads "3", "QUIT", "SIGQUIT" or "SIGRTMIN+3". Anything else means SIGTERM.
func signalNumber(name string) int {
	name = strings.TrimPrefix(strings.ToUpper(name), "SIG")
	if number := unix.SignalNum("SIG" + name); number != 0 {
		return int(number)
	}
	for prefix, base := range map[string]int{"RTMIN": 34, "RTMAX": 64} {
		if offset, ok := strings.CutPrefix(name, prefix); ok {
			n, _ := strconv.Atoi(offset) // none means 0
			return base + n
		}
	}
	if number, err := strconv.Atoi(name); err == nil {
		return number
	}
	return int(syscall.SIGTERM)
}
