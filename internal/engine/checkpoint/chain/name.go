package chain

import (
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/superfly/ltx"
)

// timeInName has no colons, because some file systems forbid them.
const timeInName = "20060102T150405.000Z"

// Files of level 0 have one transaction, and levels 1 to 3 repeat them in longer files.
const (
	ThinnedLevel  = 4 // replaces checkpoints that were given up to free space
	SnapshotLevel = 9 // a copy of the whole database
)

// Name is the parsed name of a file. It contains everything that a chain needs
// to know about the file, so that thousands of objects need not be opened.
type Name struct {
	Level    int
	From, To ltx.TXID
	At       time.Time // time of the last transaction; zero in older names
	Size     int64     // in bytes; negative in older names
}

func (n Name) String() string {
	return fmt.Sprintf("ltx/%d/%s-%s-%s-%d.ltx", n.Level, n.From, n.To, n.At.UTC().Format(timeInName), n.Size)
}

// ParseName parses the path of a file. A stored name may have no time
// and size.
func ParseName(file string) (Name, bool) {
	level, err := strconv.Atoi(path.Base(path.Dir(file)))
	parts := strings.Split(strings.TrimSuffix(path.Base(file), ".ltx"), "-")
	if err != nil || len(parts) != 2 && len(parts) != 4 {
		return Name{}, false
	}
	n := Name{Level: level, Size: -1}
	if n.From, n.To, err = ltx.ParseFilename(parts[0] + "-" + parts[1] + ".ltx"); err != nil {
		return Name{}, false
	}
	if len(parts) == 4 {
		at, err1 := time.Parse(timeInName, parts[2])
		size, err2 := strconv.ParseInt(parts[3], 10, 64)
		if err1 != nil || err2 != nil || size < 0 {
			return Name{}, false
		}
		n.At, n.Size = at, size
	}
	return n, true
}
