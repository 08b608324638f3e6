package files

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	replaceWithin = 250 * time.Millisecond // a file that is back by then was replaced, not removed
	closeWithin   = 10 * time.Second       // after its last write, a file is read even if it is still open

	gone       = unix.IN_DELETE | unix.IN_MOVED_FROM
	nameEvents = gone | unix.IN_CREATE | unix.IN_MOVED_TO | unix.IN_ATTRIB
	fileEvents = nameEvents | unix.IN_CLOSE_WRITE
)

// watcher follows the directory with inotify. It also follows the directories above it and the
// targets of its links, because a change there can replace any file.
//
// Package fsnotify does not report IN_CLOSE_WRITE, which tells a saved file from a half-written one.
type watcher struct {
	fd     int
	dir    string
	saving *saving

	own   int                     // watch descriptor of dir; -1 while it is missing
	names map[int]map[string]bool // by watch descriptor: the entries that matter outside dir
}

func watch(ctx context.Context, dir string, s *saving, changed func()) error {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return fmt.Errorf("watch %s: %w: raise the sysctl fs.inotify.max_user_instances", dir, err)
	}
	events := os.NewFile(uintptr(fd), "inotify")
	defer events.Close()
	defer s.endAll()
	// Closing the file here would free fd while the watcher still uses it.
	defer context.AfterFunc(ctx, func() { _ = events.SetReadDeadline(time.Now()) })()
	w := &watcher{fd: fd, dir: dir, saving: s}
	buffer := make([]byte, 64<<10)
	for due := true; ; {
		expired, next := s.expire(time.Now())
		if due || expired {
			if err := w.addWatches(); err != nil {
				return err
			}
			changed()
		}
		if err := events.SetReadDeadline(next); err != nil {
			return fmt.Errorf("watch %s: %w", dir, err)
		}
		if ctx.Err() != nil { // after the deadline was set, which may have undone the one above
			return nil
		}
		n, err := events.Read(buffer)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("watch %s: %w", dir, err)
		}
		due = w.handleAll(buffer[:n])
	}
}

// addWatches watches the directories that the paths lead to now, and no others.
func (w *watcher) addWatches() error {
	former := w.names
	w.names = map[int]map[string]bool{}
	for path := w.dir; path != filepath.Dir(path); path = filepath.Dir(path) {
		w.addEntry(path, nameEvents)
	}
	var err error
	if w.own, err = w.add(w.dir, fileEvents|unix.IN_MODIFY); errors.Is(err, unix.ENOSPC) {
		return fmt.Errorf("watch %s: inotify watch limit reached: raise the sysctl fs.inotify.max_user_watches", w.dir)
	}
	entries, _ := readDir(w.dir) // List reports a directory that is missing or unreadable
	for _, e := range entries {
		if e.Type() != fs.ModeSymlink || !isServiceFile(e.Name()) {
			continue
		}
		if target, err := linkTarget(filepath.Join(w.dir, e.Name())); err == nil {
			w.addEntry(target, fileEvents)
		}
	}
	for wd := range former {
		if w.names[wd] == nil {
			_, _ = unix.InotifyRmWatch(w.fd, uint32(wd)) // fails if the directory is gone
		}
	}
	return nil
}

// linkTarget returns the file that a link leads to, or the place where it is missing.
func linkTarget(link string) (string, error) {
	if target, err := filepath.EvalSymlinks(link); err == nil {
		return target, nil
	}
	target, err := os.Readlink(link)
	if !filepath.IsAbs(target) {
		target = filepath.Join(filepath.Dir(link), target)
	}
	return target, err
}

// addEntry watches one entry of a directory. If that fails, the next full comparison finds its changes.
func (w *watcher) addEntry(path string, mask uint32) {
	if wd, err := w.add(filepath.Dir(path), mask); err == nil {
		w.names[wd][filepath.Base(path)] = true
	}
}

func (w *watcher) add(dir string, mask uint32) (int, error) {
	wd, err := unix.InotifyAddWatch(w.fd, dir, mask|unix.IN_MASK_ADD|unix.IN_ONLYDIR)
	if err == nil && w.names[wd] == nil {
		w.names[wd] = map[string]bool{}
	}
	return wd, err
}

// handleAll handles the events that the kernel has written, and reports whether a list is due.
func (w *watcher) handleAll(events []byte) (due bool) {
	for len(events) > 0 {
		var e unix.InotifyEvent
		n, err := binary.Decode(events, binary.NativeEndian, &e)
		if err != nil || uint64(e.Len) > uint64(len(events)-n) {
			return true
		}
		name := strings.TrimRight(string(events[n:n+int(e.Len)]), "\x00")
		due = w.handle(int(e.Wd), e.Mask, name) || due
		events = events[n+int(e.Len):]
	}
	return due
}

func (w *watcher) handle(wd int, mask uint32, name string) (due bool) {
	switch {
	case mask&unix.IN_Q_OVERFLOW != 0:
		w.saving.endAll()
		return true
	case wd != w.own:
		return w.names[wd][name]
	case !isServiceFile(name):
		return mask&unix.IN_MODIFY == 0 // it may be a link on the way to a service file
	case mask&unix.IN_MODIFY != 0:
		w.saving.begin(name, time.Now().Add(closeWithin))
	case mask&gone != 0, mask&unix.IN_CREATE != 0 && isRegular(filepath.Join(w.dir, name)): // a write may follow
		w.saving.begin(name, time.Now().Add(replaceWithin))
	case mask&unix.IN_ATTRIB != 0:
		return true
	default:
		w.saving.end(name)
		return true
	}
	return false
}

func isRegular(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular()
}
