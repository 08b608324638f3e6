//go:build idle

package dataloss

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
)

func (h *host) usedBytes() int64 {
	space := mount.SpaceOf(h.Dir)
	return space.Size - space.Free
}

// bytesIn returns the size of the files in a folder of the host.
func (h *host) bytesIn(folder string) (sum int64) {
	_ = filepath.WalkDir(h.Path(folder), func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			if fi, err := e.Info(); err == nil { // files come and go
				sum += fi.Size()
			}
		}
		return nil
	})
	return sum
}

// peak is the most that a host has used, in bytes.
type peak struct{ disk, checkpoints, data int64 }

// watch measures the hosts ten times a second, until the returned function is called.
func watch(hosts []*host) (stop func() []peak) {
	done := make(chan struct{})
	result := make(chan []peak)
	go func() {
		peaks := make([]peak, len(hosts))
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for {
			for i, h := range hosts {
				p := peaks[i]
				peaks[i] = peak{max(p.disk, h.usedBytes()), max(p.checkpoints, h.bytesIn("checkpoints")), max(p.data, h.bytesIn("region"))}
			}
			select {
			case <-tick.C:
			case <-done:
				result <- peaks
				return
			}
		}
	}()
	return func() []peak {
		close(done)
		return <-result
	}
}

// expectNoBlameOnReaders logs the alarms. Only Firebreak reads the databases, so none may name readers.
func (s *storm) expectNoBlameOnReaders() {
	for _, h := range s.nodes {
		status := h.Try(s.t, "status", "--socket", h.Socket(), "-o", "json").Out
		if causes := cause.FindAllString(status, -1); len(causes) > 0 {
			s.t.Logf("%s after %d rewrites: %v", h.Name, s.round, causes)
		}
		if strings.Contains(status, string(alarm.LogPinned)) {
			s.t.Errorf("%s blames readers: %s", h.Name, status)
		}
	}
}

var cause = regexp.MustCompile(`"cause": *"[^"]*"`)

func TestTenMinutesOfRewritesFillNoDiskOf300MB(t *testing.T) {
	const (
		disk   = 300e6
		length = 10 * time.Minute
	)
	s := newStorm(t, disk)
	stop := watch(s.nodes)
	defer func() {
		for i, p := range stop() {
			t.Logf("%s at most: disk %d MB, checkpoints %d MB, data directory %d MB", s.nodes[i].Name, p.disk/1e6, p.checkpoints/1e6, p.data/1e6)
			if p.disk > disk*0.95 {
				t.Errorf("the disk of %s was almost full", s.nodes[i].Name)
			}
		}
	}()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for start := time.Now(); time.Since(start) < length; <-tick.C {
		s.rewrite()
		if s.round%30 == 0 {
			s.expectNoBlameOnReaders()
		}
	}
	t.Logf("%d rewrites in %v", s.round, length)
	s.expectHistory()
	for _, h := range s.nodes {
		if log := h.Log("region"); strings.Contains(log, "long-running readers") {
			t.Errorf("%s blames readers:\n%s", h.Name, log)
		}
	}
	if s.round < 540 {
		t.Errorf("only %d rewrites: is the machine idle?", s.round)
	}
}
