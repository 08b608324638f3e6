package session

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/session/footer"
)

// progress writes messages for a person, with the time since the start. Safe for concurrent use.
type progress struct {
	start time.Time

	mu     sync.Mutex
	out    io.Writer
	screen *footer.Screen // shows a view below the messages; nil for none
}

func newProgress(out io.Writer) *progress { return &progress{start: time.Now(), out: out} }

func (p *progress) say(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	line = fmt.Sprintf("%7.1fs  %s", time.Since(p.start).Seconds(), line)
	if p.screen != nil {
		p.screen.Line(p.out, line)
		return
	}
	fmt.Fprintln(p.out, line)
}

// above writes further messages above the view of a screen; nil ends that.
func (p *progress) above(s *footer.Screen) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.screen = s
}

func (p *progress) sayf(format string, args ...any) { p.say(fmt.Sprintf(format, args...)) }
