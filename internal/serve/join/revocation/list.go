package revocation

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// File is the name of the saved revocations in Config.Dir.
const File = "revocations.json"

const maxFileBytes = 128 << 20 // MaxEntries, each with its proof

// MaxEntries is the number of revocations that a process keeps.
const MaxEntries = 50_000

// Entry is an identity.Holder that was revoked.
type Entry struct {
	Identity string `json:"identity"`
	Host     string `json:"host"`
	Left     bool   `json:"left,omitempty"`  // the process has signed it, not an operator
	Proof    string `json:"proof,omitempty"` // the operator's issuerv1.Signed in base64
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

// Merge returns the entries of all, followed by the valid ones of more that name other holders. A proof
// replaces the entry of its holder, which may have none, or one from a CA that is being retired.
func Merge(all, more []Entry) []Entry {
	known := Holders(all)
	all = slices.Clone(all)
	for _, e := range more {
		if h, err := identity.ParseHolder(e.Identity, e.Host); err == nil && !known[h] {
			known[h] = true
			all = append(all, e)
		} else if err == nil && e.Proof != "" {
			all = append(slices.DeleteFunc(all, func(old Entry) bool { return old.Host == e.Host && old.Identity == e.Identity }), e)
		}
	}
	return Trim(all, MaxEntries)
}

// Verify returns the valid revocations of a message that concern a process, and add something to the entries
// in saved, whose holders are in known. err describes the last invalid one.
func Verify(message []*issuerv1.Signed, self *identity.Source, saved []Entry, known map[identity.Holder]bool) (news []Entry, err error) {
	for _, s := range message {
		h, invalid := signed.Subject(s)
		e := Entry{Identity: h.ID.String(), Host: h.Host, Left: len(s.GetHostKey()) > 0}
		if !e.Left {
			data, _ := proto.Marshal(s) // it has only bytes
			e.Proof = base64.StdEncoding.EncodeToString(data)
		}
		isOld := known[h] && (e.Left || slices.Contains(saved, e))
		if invalid == nil && (isOld || !signed.Concerns(self.ID(), h)) {
			continue
		}
		if _, invalid = signed.CheckRevocation(s, self); invalid != nil {
			err = invalid
			continue
		}
		news = append(news, e)
	}
	return news, err
}

// Saved is the content of the file. The file of a process that has joined has the same keys.
type Saved struct {
	Globals   []string `json:"globals"`
	Revoked   []Entry  `json:"revoked"`              // the oldest first
	LockedOut []string `json:"locked_out,omitempty"` // see identity.Source.LockedOut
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
	return Saved{Globals: bounded(s.Globals), Revoked: Merge(nil, s.Revoked), LockedOut: s.LockedOut}, nil
}
