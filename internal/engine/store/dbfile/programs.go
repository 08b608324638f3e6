package dbfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// The log cannot start over while somebody reads it. The reads of this process are limited in
// time, and known by name. Other programs can only be found by what the kernel tells.

// Pinned names the clients and other programs that kept a long log from starting over at the last checkpoint.
func (k *Log) Pinned() []string {
	if p := k.pins.Load(); p != nil {
		return *p
	}
	return nil
}

// Outpaced reports whether the log is long, and only the node's own readers keep it from starting
// over. They are not at fault: writes are faster than replication and checkpoints.
func (k *Log) Outpaced() bool {
	p := k.pins.Load()
	return p != nil && len(*p) == 0
}

// lookForPins finds out who reads the log, if that is long and a checkpoint could not finish. That
// is expensive: it lists the open files of all processes.
func (k *Log) lookForPins(size int64, blocked bool) {
	if size < k.Alarm || !blocked {
		k.pins.Store(nil)
		return
	}
	var who []string
	for _, r := range k.f.Readers.list() {
		if age := time.Since(r.Since); r.Client && age > time.Second {
			who = append(who, fmt.Sprintf("%v (for %v)", r, age.Round(time.Second)))
		}
	}
	for _, p := range foreignReaders(k.f.cfg.Path) {
		who = append(who, p.String())
	}
	k.pins.Store(&who)
	if len(who) > 0 && time.Since(k.warned) > time.Minute {
		k.warned = time.Now()
		k.f.cfg.Logger.Warn("long-running readers prevent the write-ahead log from being reset", "bytes", size, "readers", strings.Join(who, "; "))
	}
}

// program is another process.
type program struct {
	pid  int
	name string
}

func (p program) String() string { return fmt.Sprintf("process %d (%s)", p.pid, p.name) }

// Where readers of the log hold locks in its index. Source:
// https://www.sqlite.org/walformat.html#wal_locks
const (
	readLocks    = 123
	readLocksEnd = 128
)

// foreignReaders returns the other processes that read the log of the database at path. If the
// kernel does not list locks, it returns those that have the log open. It can only see processes
// of the same user.
func foreignReaders(path string) []program {
	pids := lockers(path+"-shm", readLocks, readLocksEnd)
	if len(pids) == 0 {
		pids = openers(path + "-shm")
	}
	var out []program
	for _, pid := range pids {
		if !isCheckpointer(pid) {
			out = append(out, programOf(pid))
		}
	}
	return out
}

// isCheckpointer reports whether a process is a child of this one, and runs the same program.
func isCheckpointer(pid int) bool {
	command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return parentOf(pid) == os.Getpid() && bytes.HasPrefix(command, []byte(os.Args[0]+"\x00"))
}

func programOf(pid int) program {
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	if err != nil {
		name = []byte("?")
	}
	return program{pid, string(bytes.TrimSpace(name))}
}

// lockers returns the other processes that hold a lock in the log's index, in a range of bytes. It
// reads /proc/locks, whose lines look like this:
//
//	12: POSIX  ADVISORY  READ 4711 fe:00:10272771 124 124
func lockers(index string, first, end int) []int {
	fi, err := os.Stat(index)
	if err != nil {
		return nil
	}
	st, ok := fi.Sys().(*syscall.Stat_t)
	locks, err := os.ReadFile("/proc/locks")
	if !ok || err != nil {
		return nil
	}
	var out []int
	for line := range strings.Lines(string(locks)) {
		f := strings.Fields(line)
		if len(f) < 8 || f[1] != "POSIX" || !strings.HasSuffix(f[5], fmt.Sprintf(":%d", st.Ino)) {
			continue
		}
		pid, _ := strconv.Atoi(f[4])
		from, _ := strconv.Atoi(f[6])
		if pid > 0 && pid != os.Getpid() && from >= first && from < end && !slices.Contains(out, pid) && mayHaveOpen(pid, fi) {
			out = append(out, pid)
		}
	}
	return out
}

// mayHaveOpen reports whether a process has a file open, or does not show its files. A lock's inode
// number alone may belong to a file on another disk.
func mayHaveOpen(pid int, file os.FileInfo) bool {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	fds, err := os.ReadDir(dir)
	return err != nil || slices.ContainsFunc(fds, func(fd os.DirEntry) bool {
		open, err := os.Stat(filepath.Join(dir, fd.Name()))
		return errors.Is(err, os.ErrPermission) || err == nil && os.SameFile(open, file)
	})
}

// openers returns the other processes that have a file open.
func openers(path string) []int {
	fds, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil {
		return nil
	}
	var out []int
	for _, fd := range fds {
		pid, _ := strconv.Atoi(strings.Split(fd, "/")[2])
		if pid == os.Getpid() || slices.Contains(out, pid) {
			continue
		}
		if to, err := os.Readlink(fd); err == nil && to == path {
			out = append(out, pid)
		}
	}
	return out
}
