package gossip

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// slowStream takes this long for each write.
type slowStream time.Duration

func (s slowStream) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(s))
	return len(b), nil
}

func TestABacklogGoesToGatewaysFirst(t *testing.T) {
	for _, c := range []struct {
		name, gateway string
		size          int
		busy, want    time.Duration
	}{
		{"a backlog waits", "", 1 << 20, 20*yieldStep - 1, 20 * yieldStep},
		{"a stuck gateway delays it by a second", "", 1 << 20, time.Hour, time.Second},
		{"an ordinary write does not wait", "", 64 << 10, time.Hour, 0},
		{"another gateway does not wait", "b:1", 1 << 20, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p priority
			write := func(stream io.Writer, gateway string, size int) {
				l := &link{}
				l.info.Store(&nodeInfo{gateway: gateway})
				x := queuedFrame{frame: make([]byte, size), queued: time.Now()}
				l.queue.put(x)
				if err := p.write(t.Context(), stream, l, x); err != nil {
					t.Error(err)
				}
			}
			var wg sync.WaitGroup
			defer wg.Wait()
			wg.Go(func() { write(slowStream(c.busy), "a:1", 1) })
			synctest.Wait()
			begun := time.Now()
			write(io.Discard, c.gateway, c.size)
			if got := time.Since(begun); got != c.want {
				t.Errorf("%s: it took %v, want %v", c.name, got, c.want)
			}
		})
	}
}
