package directory

import "encoding/binary"

// Settings is what operators have set for a region.
type Settings struct {
	drainedUntil   int64 // Unix milliseconds; zero if the region is not being drained
	homeOnly       bool
	homeOnlyNumber int64
}

// Settings returns the region's settings, for File.Settings.
func (r *Region) Settings() Settings { return r.settings }

// mergeHomeOnly merges that setting of a generation entry, and reports whether it was newer. It
// ignores the entry's rank, which does not cover the setting.
func (s *Settings) mergeHomeOnly(e Entry) bool {
	if e.HomeOnlyNumber <= s.homeOnlyNumber {
		return false
	}
	s.homeOnly = e.HomeOnly
	s.homeOnlyNumber = e.HomeOnlyNumber
	return true
}

const flagHomeOnly = 1

func appendSettings(b []byte, s Settings) []byte {
	var flags uint64
	if s.homeOnly {
		flags = flagHomeOnly
	}
	b = binary.AppendVarint(b, s.drainedUntil)
	b = binary.AppendUvarint(b, flags)
	return binary.AppendVarint(b, s.homeOnlyNumber)
}

func (d *decoder) settings() Settings {
	return Settings{drainedUntil: d.Varint(), homeOnly: d.Uvarint()&flagHomeOnly != 0, homeOnlyNumber: d.Varint()}
}
