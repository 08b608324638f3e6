package watchdog

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// processor measures how long the threads of this process have waited for a
// CPU. It works on Linux; elsewhere it measures zero.
type processor struct {
	threads map[string]times // by path of the kernel's file; ended threads are dropped
}

// times are the total times of a thread from the kernel: running, and ready but
// waiting for a CPU.
type times struct{ ran, waited time.Duration }

// since returns how long all threads ran and waited since the previous call.
func (p *processor) since() (out times) {
	const dir = "/proc/self/task"
	threads, _ := os.ReadDir(dir)
	now := make(map[string]times, len(threads))
	for _, thread := range threads {
		file := filepath.Join(dir, thread.Name(), "schedstat")
		text, err := os.ReadFile(file)
		if err != nil {
			continue // the thread has ended
		}
		var t times
		if _, err := fmt.Sscan(string(text), &t.ran, &t.waited); err != nil {
			continue
		}
		now[file] = t
		last := p.threads[file]
		if last.ran > t.ran || last.waited > t.waited {
			last = times{} // a new thread has this number
		}
		out.ran += t.ran - last.ran
		out.waited += t.waited - last.waited
	}
	p.threads = now
	return out
}

// available returns for how much of a period the process got the CPU time that
// it wanted. If threads waited for locks only, that is the whole period.
func (t times) available(period time.Duration) time.Duration {
	wanted := max(period, t.ran+t.waited)
	return period - time.Duration(float64(period)*float64(t.waited)/float64(wanted))
}
