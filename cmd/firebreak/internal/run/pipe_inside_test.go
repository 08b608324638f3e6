package run

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// slowly is a log whose reader needs one second per line.
type slowly struct{ lines []string }

func (s *slowly) Write(p []byte) (int, error) {
	time.Sleep(time.Second)
	s.lines = append(s.lines, string(p))
	return len(p), nil
}

func TestLinesThatAreWrittenAtOnceAreAllThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &slowly{}
		p := &logPipe{out, make(chan struct{}, 1), make(chan struct{}, 1)}
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() { _, _ = p.Write([]byte("line")) })
		}
		if all.Wait(); len(out.lines) != 5 {
			t.Errorf("%d of 5 lines are there", len(out.lines))
		}
	})
}
