package statefile_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

// disk is a file in a temporary folder. It lists what the file contained after each write.
type disk struct {
	statefile.File
	mu     sync.Mutex
	writes []string
}

func newDisk(t *testing.T) *disk {
	d := &disk{}
	d.Path = filepath.Join(t.TempDir(), "state")
	d.Report = func(err error) {
		data, _ := os.ReadFile(d.Path)
		if err != nil {
			data = []byte("failed")
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.writes = append(d.writes, string(data))
	}
	return d
}

func (d *disk) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.writes, want) {
		t.Errorf("written %q, want %q", d.writes, want)
	}
	d.writes = nil
}

// run runs the saver until the returned function is called.
func run(t *testing.T, s *statefile.Saver) (stop func()) {
	ctx, stop := context.WithCancel(t.Context())
	go func() { _ = s.Run(ctx) }()
	return stop
}

func TestFileIsPrivateAndReadWithinItsLimit(t *testing.T) {
	d := newDisk(t)
	d.Write([]byte("four"))
	if info, err := os.Stat(d.Path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	if data, err := statefile.Read(d.Path, 4); string(data) != "four" {
		t.Errorf("at the limit: %q, %v", data, err)
	}
	if _, err := statefile.Read(d.Path, 3); err == nil {
		t.Error("read a file over the limit")
	}
}

func TestSaverWritesChangesOnlyAndOnceMoreAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state atomic.Value
		state.Store("a")
		d := newDisk(t)
		content := func(bool) []byte { return []byte(state.Load().(string)) }
		stop := run(t, &statefile.Saver{File: d.File, Content: content, Every: time.Second})
		time.Sleep(10500 * time.Millisecond)
		d.expect(t, "a")
		state.Store("b")
		d.expect(t)
		stop()
		d.expect(t, "b")
	})
}

func TestSaveIsDueAfterMaxAgeAFailureAndAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, wake, start := newDisk(t), make(chan struct{}), time.Now()
		var changed atomic.Bool
		content := func(due bool) []byte {
			if !changed.Swap(false) && !due {
				return nil
			}
			return []byte(time.Since(start).String())
		}
		stop := run(t, &statefile.Saver{File: d.File, Content: content, Wake: wake, MaxAge: time.Minute})
		after := func(pause time.Duration, want ...string) {
			t.Helper()
			time.Sleep(pause)
			wake <- struct{}{}
			d.expect(t, want...)
		}
		after(time.Second)
		after(time.Minute, "1m1s")
		after(time.Second)
		_ = os.RemoveAll(filepath.Dir(d.Path))
		changed.Store(true)
		after(time.Second, "failed")
		_ = os.Mkdir(filepath.Dir(d.Path), 0o700)
		after(time.Second, "1m4s")
		after(time.Second)
		stop()
		d.expect(t, "1m5s")
	})
}

func TestCostlySaverPausesLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, start := newDisk(t), time.Now()
		content := func(bool) []byte {
			defer time.Sleep(time.Second)
			return []byte(time.Since(start).String())
		}
		stop := run(t, &statefile.Saver{File: d.File, Content: content, Every: time.Second, Costly: true})
		time.Sleep(30 * time.Second)
		stop()
		time.Sleep(time.Second)
		d.expect(t, "1s", "22s", "30s")
	})
}

func TestWriterSkipsToTheLastOfferWhileTheDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, works := newDisk(t), make(chan struct{})
		w := &statefile.Writer{Write: func(data []byte) bool { <-works; return d.Write(data) }}
		<-w.Idle()
		for i, data := range [][]byte{[]byte("a"), []byte("b"), []byte("c"), nil} {
			if started := w.Offer(data); started != (i == 0) {
				t.Errorf("offer %d: started is %v", i, started)
			}
			d.expect(t)
		}
		close(works)
		<-w.Idle()
		d.expect(t, "a", "c")
	})
}

func TestALargeFileIsWrittenAtABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t)
		results := []error{nil, errors.New("disk full"), nil}
		stop := run(t, &statefile.Saver{File: d.File, Every: time.Second, Large: func(bool) func(io.WriterAt) (int64, error) {
			return func(w io.WriterAt) (int64, error) {
				_, _ = w.WriteAt([]byte("large"), 0)
				err := results[0]
				results = results[1:]
				return 30 * statefile.LargeRate, err
			}
		}})
		time.Sleep(30 * time.Second)
		d.expect(t, "large")
		time.Sleep(time.Second)
		d.expect(t, "failed")
		stop()
		d.expect(t, "large")
	})
}
