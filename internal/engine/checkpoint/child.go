package checkpoint

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
)

// Reasons for killing a child.
var (
	errSilent  = errors.New("the checkpoint process stopped responding")
	errLongLog = errors.New("the database's write-ahead log has grown too large")
)

// runChild runs one child until it ends or must be killed.
func (s *Supervisor) runChild(ctx context.Context, w record.Incarnation) error {
	cmd := exec.Command(s.cfg.Command[0], s.cfg.Command[1:]...)
	cmd.Args[0] = os.Args[0] // show the usual program name in lists of processes
	cmd.Env = append(os.Environ(), s.cfg.Env...)
	stderr := &tail{log: s.cfg.Logger}
	cmd.Stderr = stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	s.pid.Store(int64(cmd.Process.Pid))
	defer s.pid.Store(0)
	lines := make(chan ChildStatus)
	go readStatus(out, lines)
	err = json.NewEncoder(in).Encode(s.order(w))
	if err == nil {
		err = s.monitorChild(ctx, lines)
	}
	if ctx.Err() != nil {
		_ = in.Close() // the child copies the remaining data and exits
		t := time.AfterFunc(s.cfg.Silence, func() { _ = cmd.Process.Kill() })
		defer t.Stop()
	} else {
		_ = cmd.Process.Kill() // this also releases its locks
	}
	for range lines {
	}
	return errors.Join(err, childError(cmd.Wait(), stderr))
}

// readStatus parses the child's status messages until its output ends.
func readStatus(out io.Reader, lines chan<- ChildStatus) {
	defer close(lines)
	for in := bufio.NewScanner(out); in.Scan(); {
		var l ChildStatus
		if json.Unmarshal(in.Bytes(), &l) == nil {
			lines <- l
		}
	}
}

func (s *Supervisor) monitorChild(ctx context.Context, lines <-chan ChildStatus) error {
	every := min(s.cfg.Silence/10, 250*time.Millisecond)
	look := time.NewTicker(every)
	defer look.Stop()
	var silent time.Duration // counted in ticks, so that a pause of the host does not count
	limit, good := firstCopyFactor*s.cfg.MaxLog, time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil
		case l, ok := <-lines:
			if !ok {
				return nil // the child has ended; its exit code says why
			}
			silent = 0
			s.survives.Store(&l.Survives)
			s.recordLoss(l.Lost)
			if l.Copied > 0 {
				limit, good = s.cfg.MaxLog, l.Complete
			}
			s.metrics.bytes.Set(float64(l.Bytes))
			if l.Failure != "" || l.Copied > 0 {
				s.paused.Store(l.Paused)
			}
			if late := time.Since(good).Round(time.Second); l.Paused {
				s.setFailure(l.Failure)
			} else if l.Failure != "" {
				s.setFailure(fmt.Sprintf("checkpoints have been failing for %v: %s", late, l.Failure))
			} else if late > lateAfter {
				s.setFailure(fmt.Sprintf("the checkpoints are %v behind: check why the storage %s is slow", late, s.cfg.To.Short()))
			} else if l.Kept != "" {
				s.setFailure("old checkpoints cannot be removed and are using up space: " + l.Kept)
			} else if l.Copied > 0 {
				s.failure.Store(nil)
			}
			if l.Copied > 0 { // set after the alarm is cleared, so that nobody sees both
				s.metrics.copied.Set(float64(l.Copied))
				s.metrics.at.Set(float64(l.Complete.UnixMilli()) / 1000)
				s.completeMS.Store(l.Complete.UnixMilli())
			}
		case <-look.C:
			if silent += every; silent > s.cfg.Silence {
				return errSilent
			}
			if err := s.checkLog(limit); err != nil {
				return err
			}
		}
	}
}

// recordLoss remembers when a child found that checkpoints were deleted, also after that child ends.
func (s *Supervisor) recordLoss(at time.Time) {
	if at.UnixMilli() > s.lostMS.Load() {
		s.lostMS.Store(at.UnixMilli())
		s.cfg.Logger.Warn("checkpoints were deleted, so the next one copies the whole database", "storage", s.cfg.To.Short())
	}
}

// smallLog is a size of the WAL, in bytes, that a healthy child may cause.
const smallLog = 32 << 20

// checkLog returns errLongLog if the WAL is over a limit. On a disk that is nearly full, that is smallLog.
func (s *Supervisor) checkLog(limit int64) error {
	size := s.cfg.Store.LogBytes()
	if size > smallLog && s.diskBudget().Low() {
		limit = smallLog
	}
	if size > limit {
		return fmt.Errorf("%w: %d bytes, the limit is %d", errLongLog, size, limit)
	}
	return nil
}

// diskBudget describes the database's disk.
func (s *Supervisor) diskBudget() retention.Budget {
	space := mount.SpaceOf(s.cfg.Database)
	return retention.Budget{Disk: space.Size, Free: space.Free}
}

// firstCopyFactor is the factor by which the WAL may be longer before the first checkpoint.
// The first checkpoint contains the whole database, and a killed child would have to
// start it again.
const firstCopyFactor = 4

// setFailure logs only the start of a problem, because its text changes every second.
func (s *Supervisor) setFailure(failure string) {
	if s.failure.Swap(&failure) == nil {
		s.cfg.Logger.Warn("checkpoints need attention", "reason", failure)
	}
}

// restartLog restarts a long WAL while no child has the database open.
func (s *Supervisor) restartLog(ctx context.Context) {
	if s.cfg.Store.LogBytes() <= min(s.cfg.MaxLog/2, smallLog) {
		return
	}
	ctx, stop := context.WithTimeout(ctx, restartTime)
	defer stop()
	if err := s.cfg.Store.RestartLog(ctx); err != nil {
		s.cfg.Logger.Warn("cannot reset the write-ahead log", "err", err)
	}
}

func childError(err error, stderr *tail) error {
	if text := strings.TrimSpace(string(stderr.b)); err != nil && text != "" {
		return fmt.Errorf("checkpoint process: %w: %s", err, text)
	} else if err != nil {
		return fmt.Errorf("checkpoint process: %w", err)
	}
	return nil
}

// tail keeps the end of a child's standard error.
type tail struct {
	b   []byte
	log *slog.Logger // receives all lines; nil discards
}

const maxTail = 2000

func (t *tail) Write(p []byte) (int, error) {
	if text := strings.TrimSpace(string(p)); t.log != nil && text != "" {
		t.log.Warn("output of the checkpoint process", "text", text)
	}
	t.b = append(t.b, p...)
	t.b = t.b[max(0, len(t.b)-maxTail):]
	return len(p), nil
}

func endReason(err error) string {
	switch {
	case errors.Is(err, errSilent):
		return "silent"
	case errors.Is(err, errLongLog):
		return "log"
	}
	return "ended"
}
