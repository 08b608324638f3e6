package checkpoint

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// A drill restores a checkpoint to check that it works. Each node does it regularly,
// in a child process and a directory next to the database.

// drillResult is the result of the last drill. It is saved for the next start of
// the node.
type drillResult struct {
	At      time.Time `json:"at"`                // end of the drill
	Sound   time.Time `json:"sound"`             // end of the last drill that found an intact checkpoint; zero if there is none
	Failure string    `json:"trouble,omitempty"` // what was wrong in the last drill; empty if nothing was

	Unread time.Time `json:"unread,omitzero"` // since when no checkpoint could be read; zero if the last attempt succeeded
	Why    string    `json:"why,omitempty"`   // why no checkpoint could be read
}

const (
	drillFirst = time.Hour // a drill that is due at the start runs in the second half of this time
	drillRetry = time.Hour // wait after a drill that could not read the storage
	drillNice  = 10        // scheduling priority of the drill's process
)

// noResultCodes lists the exit codes of drills without a result: the storage did not
// answer, or has no checkpoints yet.
var noResultCodes = map[int]bool{3: true, 5: true}

func (s *Supervisor) drillFile() string { return s.cfg.State + "-drill.json" }

func (s *Supervisor) drillDir() string { return s.cfg.State + "-drill" }

// checkDrillSpace returns an error if a second database would leave the node too little space.
func (s *Supervisor) checkDrillSpace() error {
	fi, err := os.Stat(s.cfg.Database)
	if err != nil {
		return err
	}
	if b := s.diskBudget(); fi.Size() > b.Scratch() {
		return fmt.Errorf("the database's disk has only %d MB free", b.Free/1e6)
	}
	return nil
}

// runDrills runs a drill every DrillEvery, until ctx ends.
func (s *Supervisor) runDrills(ctx context.Context) error {
	_ = os.RemoveAll(s.drillDir()) // left by a crash; the next drill reports a failure
	var last drillResult
	if b, err := os.ReadFile(s.drillFile()); err == nil {
		_ = json.Unmarshal(b, &last) // treat a damaged file like a missing one
	}
	s.publishDrill(last)
	// A node that has just started needs its disk to catch up, or to restore its region.
	half := min(drillFirst, s.cfg.DrillEvery) / 2
	wait := max(s.cfg.DrillEvery-max(time.Since(last.At), 0), half+rand.N(half))
	for backoff.Wait(ctx, wait) == nil {
		found, err := s.drill(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if !found {
			s.cfg.Logger.Warn("restore test could not read any checkpoint", "err", err)
			if last.Unread.IsZero() {
				last.Unread = time.Now()
			}
			last.Why = err.Error()
			s.saveDrill(last)
			wait = min(drillRetry, s.cfg.DrillEvery)
			continue
		}
		last.At, last.Failure, last.Unread, last.Why = time.Now(), "", time.Time{}, ""
		if err != nil {
			last.Failure = err.Error()
			s.cfg.Logger.Error("restore test found a damaged checkpoint", "err", err)
		} else {
			last.Sound = last.At
		}
		s.saveDrill(last)
		wait = s.cfg.DrillEvery
	}
	return nil
}

// saveDrill publishes the result of a drill and saves it.
func (s *Supervisor) saveDrill(last drillResult) {
	s.publishDrill(last)
	b, err := json.Marshal(last)
	if err == nil {
		err = renameio.WriteFile(s.drillFile(), b, 0o600)
	}
	if err != nil {
		s.cfg.Logger.Warn("cannot save the result of the restore test", "err", err)
	}
}

// drill restores a checkpoint. found is false if no checkpoint could be read; err then says
// why. Otherwise err says what is wrong with the checkpoint, or is nil.
func (s *Supervisor) drill(ctx context.Context) (found bool, err error) {
	if err := s.checkDrillSpace(); err != nil {
		return false, err
	}
	scratch := s.drillDir()
	if err := errors.Join(os.RemoveAll(scratch), os.Mkdir(scratch, 0o700)); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	cmd := exec.CommandContext(ctx, s.cfg.Drill[0], append(s.cfg.Drill[1:len(s.cfg.Drill):len(s.cfg.Drill)], "--dir", s.cfg.To.String(), "--scratch", scratch)...)
	cmd.Args[0] = os.Args[0] // show the usual program name in lists of processes
	cmd.Env = append(os.Environ(), s.cfg.Env...)
	var out bytes.Buffer
	said := &tail{}
	cmd.Stdin = &bytes.Reader{} // nil would need /dev/null
	cmd.Stdout, cmd.Stderr = &out, said
	if err := cmd.Start(); err != nil {
		return false, err
	}
	_ = syscall.Setpriority(syscall.PRIO_PROCESS, cmd.Process.Pid, drillNice) // lower the priority, if the host allows it
	if err := cmd.Wait(); err != nil {
		return !noResultCodes[cmd.ProcessState.ExitCode()], fmt.Errorf("%w: %s", err, strings.TrimSpace(string(said.b)))
	}
	s.cfg.Logger.Info("restore test of a checkpoint passed", "found", strings.TrimSpace(out.String()))
	return true, nil
}

func (s *Supervisor) publishDrill(last drillResult) {
	if !last.Sound.IsZero() {
		s.metrics.restored.Set(float64(last.Sound.UnixMilli()) / 1000)
	}
	s.lastDrill.Store(&last)
}
