package revocation

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// File is the name of the saved revocations in Config.Dir.
const File = "revocations.json"

const maxFileBytes = 32 << 20

// MaxEntries is the number of revocations that a process keeps.
const MaxEntries = 50_000

// Entry is an identity.Holder that was revoked.
type Entry struct {
	Identity string `json:"identity"`
	Host     string `json:"host"`
	Left     bool   `json:"left,omitempty"` // the process has signed it, not an operator
}

// Trim drops the oldest revocations beyond a limit. Those of processes that have left go first:
// anybody can sign them for invented hosts, and must not push out what an operator has signed.
func Trim(all []Entry, limit int) []Entry {
	excess := len(all) - limit
	if excess <= 0 {
		return all
	}
	kept := slices.DeleteFunc(slices.Clone(all), func(e Entry) bool {
		drop := e.Left && excess > 0
		if drop {
			excess--
		}
		return drop
	})
	return kept[excess:]
}

// Holders returns the holders of the valid entries.
func Holders(all []Entry) map[identity.Holder]bool {
	holders := make(map[identity.Holder]bool, len(all))
	for _, e := range all {
		if h, err := identity.ParseHolder(e.Identity, e.Host); err == nil {
			holders[h] = true
		}
	}
	return holders
}

// Merge returns the entries of all, followed by the valid ones of more that name other holders.
func Merge(all, more []Entry) []Entry {
	known := Holders(all)
	all = slices.Clip(all)
	for _, e := range more {
		if h, err := identity.ParseHolder(e.Identity, e.Host); err == nil && !known[h] {
			known[h] = true
			all = append(all, e)
		}
	}
	return Trim(all, MaxEntries)
}

// Saved is the content of the file. The file of a process that has joined has the same keys.
type Saved struct {
	Globals []string `json:"globals"`
	Revoked []Entry  `json:"revoked"` // the oldest first
}

// Read reads a file. If there is none, nothing was saved.
func Read(path string) (Saved, error) {
	data, err := statefile.Read(path, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return Saved{}, nil
	} else if err != nil {
		return Saved{}, err
	}
	return decode(data)
}

func decode(data []byte) (Saved, error) {
	var s Saved
	if err := json.Unmarshal(data, &s); err != nil {
		return Saved{}, err
	}
	return Saved{Globals: bounded(s.Globals), Revoked: Merge(nil, s.Revoked)}, nil
}
