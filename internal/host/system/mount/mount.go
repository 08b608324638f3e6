// Package mount finds the file system of a path, and the disks or the other
// host behind it. It reads Linux's table of mounts and works on Linux only.
package mount

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Mount is a mounted file system.
type Mount struct {
	Type   string // such as ext4 or nfs4
	Source string // such as /dev/sda1 or server:/path
}

// Of returns the file system of a path. If the path does not exist, it is the
// file system of the nearest existing parent.
func Of(path string) (Mount, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return Mount{}, err
	}
	real, err := filepath.EvalSymlinks(path)
	for ; errors.Is(err, fs.ErrNotExist) && path != "/"; real, err = filepath.EvalSymlinks(path) {
		path = filepath.Dir(path)
	}
	if err != nil {
		return Mount{}, err
	}
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return Mount{}, err
	}
	return find(string(table), real)
}

// unescape decodes the octal escapes for spaces, tabs, line ends and
// backslashes in the table of mounts.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// find looks up the mount of a path in a table in the format of
// proc_pid_mountinfo(5). Package procfs refuses the whole table if the options
// of one mount have a space, as those of Docker Desktop do under WSL.
func find(table, path string) (out Mount, err error) {
	longest := -1
	for line := range strings.Lines(table) {
		before, after, _ := strings.Cut(line, " - ")
		place, what := strings.Fields(before), strings.Fields(after)
		if len(place) < 5 || len(what) < 2 {
			continue
		}
		at := strings.TrimSuffix(unescape.Replace(place[4]), "/")
		if (path == at || strings.HasPrefix(path, at+"/")) && len(at) >= longest { // of two mounts at one path, the later one hides the earlier one
			longest, out = len(at), Mount{Type: what[0], Source: unescape.Replace(what[1])}
		}
	}
	if longest < 0 {
		return out, fmt.Errorf("no mounted file system contains %s", path)
	}
	return out, nil
}

// networkTypes are the file systems that several hosts can share.
var networkTypes = []string{"9p", "afs", "beegfs", "ceph", "cifs", "coda", "gfs2", "glusterfs", "gpfs", "lustre", "nfs", "nfs4", "ocfs2", "smb3"}

// Network reports whether the files are on other hosts.
func (m Mount) Network() bool {
	if strings.HasPrefix(m.Source, "/dev/") {
		return slices.Contains(networkTypes, m.Type)
	}
	return slices.Contains(networkTypes, strings.TrimPrefix(m.Type, "fuse.")) || strings.Contains(m.Source, ":") || strings.HasPrefix(m.Source, "//") ||
		strings.HasPrefix(m.Type, "fuse") // FUSE without a device, such as s3fs
}

// disks names the local disks that hold the file system; partitions and volumes
// are resolved to their disks. It returns nothing if there are none, as for a
// file system in memory, or if they are unknown.
func (m Mount) disks() []string {
	if pool, _, _ := strings.Cut(m.Source, "/"); m.Type == "zfs" {
		return []string{pool}
	}
	var device unix.Stat_t
	if !strings.HasPrefix(m.Source, "/dev/") || unix.Stat(m.Source, &device) != nil {
		return nil
	}
	real, err := filepath.EvalSymlinks(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(uint64(device.Rdev)), unix.Minor(uint64(device.Rdev))))
	if err != nil {
		return []string{m.Source}
	}
	return disksBelow(real)
}

// disksBelow returns the disks that hold a block device of /sys.
func disksBelow(device string) (out []string) {
	if _, err := os.Stat(filepath.Join(device, "partition")); err == nil {
		device = filepath.Dir(device)
	}
	parts, _ := filepath.Glob(filepath.Join(device, "slaves", "*"))
	for _, part := range parts {
		if real, err := filepath.EvalSymlinks(part); err == nil {
			out = append(out, disksBelow(real)...)
		}
	}
	if len(out) == 0 {
		out = []string{device}
	}
	return out
}

// SeparateDisks reports whether two file systems have no disk in common. It
// returns false if the disks of either are unknown.
func SeparateDisks(a, b Mount) bool {
	of, other := a.disks(), b.disks()
	return len(of) > 0 && len(other) > 0 && !slices.ContainsFunc(of, func(disk string) bool { return slices.Contains(other, disk) })
}
