package mount

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Space describes a file system, in bytes.
type Space struct {
	Size int64
	Free int64 // available to users other than root

	Device uint64 // identifies the file system; zero if unknown
}

// unlimited is larger than any disk, and small enough to calculate with.
const unlimited = math.MaxInt64 >> 8

// SpaceOf returns the space of the file system that has path, or would have it if it existed.
// A file system that has no limit, or does not report one, counts as huge and empty.
func SpaceOf(path string) Space {
	var s unix.Statfs_t
	err := unix.Statfs(path, &s)
	if parent := filepath.Dir(path); errors.Is(err, fs.ErrNotExist) && parent != path {
		return SpaceOf(parent)
	}
	if err != nil || s.Blocks == 0 {
		return Space{Size: unlimited, Free: unlimited}
	}
	block := uint64(max(s.Bsize, 1))
	bytes := func(blocks uint64) int64 { return int64(min(blocks, unlimited/block) * block) }
	var file unix.Stat_t
	_ = unix.Stat(path, &file) // after a failure, the device is unknown
	return Space{Size: bytes(s.Blocks), Free: bytes(s.Bavail), Device: uint64(file.Dev)}
}
