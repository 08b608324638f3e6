package run

import (
	"errors"
	"io"
	"log"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// maxWait is how long a log line may wait for the reader of the log.
const maxWait = 3 * time.Second

// logPipe writes the log. The process must survive the reader of its log. If
// the reader is gone, writes fail without a signal. If the reader hangs, lines
// are dropped until it reads again. 'firebreak debug' still has all recent
// lines.
type logPipe struct {
	out     io.Writer
	waiting chan struct{} // size 1; full while a caller of Write waits
	writing chan struct{} // size 1; full while a line is being written
}

func newPipe(out io.Writer) *logPipe {
	signal.Ignore(syscall.SIGPIPE)
	p := &logPipe{out, make(chan struct{}, 1), make(chan struct{}, 1)}
	log.SetOutput(p) // for libraries that use package log
	return p
}

// Write implements [io.Writer]. It never returns an error.
func (p *logPipe) Write(line []byte) (int, error) {
	p.waiting <- struct{}{} // libraries call Write concurrently
	defer func() { <-p.waiting }()
	select {
	case p.writing <- struct{}{}:
	default:
		return len(line), nil // drop the line, because the previous one still waits
	}
	written := make(chan struct{})
	own := slices.Clone(line) // the caller reuses its buffer
	go func() {
		_, _ = p.out.Write(own)
		<-p.writing
		close(written)
	}()
	select {
	case <-written:
	case <-time.After(maxWait):
	}
	return len(line), nil
}

// finalError returns err for the caller to print. If printing would block
// forever, it returns an error without a text.
func (p *logPipe) finalError(err error) error {
	if err != nil && len(p.writing) > 0 {
		return exit.With(exit.Code(err), errors.New(""))
	}
	return err
}
