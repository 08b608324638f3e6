package directory

import (
	"cmp"
	"encoding/binary"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// Settings is what operators have set for a region.
type Settings struct {
	drainedUntil   int64 // Unix milliseconds; zero if the region is not being drained
	drainNumber    int64 // the version of that order
	homeOnly       bool
	homeOnlyNumber int64
}

// Settings returns the region's settings, for File.Settings.
func (r *Region) Settings() Settings { return r.settings }

// Orders returns the orders that this copy keeps, and those that the followed global node has sent. They
// differ if that node has lost an order. Until it has sent any, they are equal.
func (r *Region) Orders(now instant.Instant) (own, offered order.Region) {
	return r.settings.orders(now), cmp.Or(r.offered, &r.settings).orders(now)
}

func (s Settings) orders(now instant.Instant) order.Region {
	return order.Region{
		Drain:    order.Order{Version: s.drainNumber, On: s.drainedUntil > now.UnixMilli()},
		HomeOnly: order.Order{Version: s.homeOnlyNumber, On: s.homeOnly},
	}
}

// mergeSettings keeps the later order of each kind, whatever the rank of the generation entry. It reports
// whether that changed the copy.
func (r *Region) mergeSettings(e Entry) bool {
	listed, _ := parseListRank(e.Rank)
	r.offered = &Settings{drainedUntil: e.DrainedUntil, drainNumber: listed.drain, homeOnly: e.HomeOnly, homeOnlyNumber: e.HomeOnlyNumber}
	before := r.settings
	if listed.drain >= before.drainNumber {
		r.settings.drainedUntil = e.DrainedUntil
		r.settings.drainNumber = listed.drain
	}
	if e.HomeOnlyNumber > before.homeOnlyNumber {
		r.settings.homeOnly = e.HomeOnly
		r.settings.homeOnlyNumber = e.HomeOnlyNumber
	}
	return r.settings != before
}

// In the file, one number has this flag in its lowest bit, and the drain's number above it.
const flagHomeOnly = 1

func appendSettings(b []byte, s Settings) []byte {
	flags := uint64(s.drainNumber) << 1
	if s.homeOnly {
		flags |= flagHomeOnly
	}
	b = binary.AppendVarint(b, s.drainedUntil)
	b = binary.AppendUvarint(b, flags)
	return binary.AppendVarint(b, s.homeOnlyNumber)
}

func (d *decoder) settings() Settings {
	until := d.Varint()
	flags := d.Uvarint()
	return Settings{drainedUntil: until, drainNumber: int64(flags >> 1), homeOnly: flags&flagHomeOnly != 0, homeOnlyNumber: d.Varint()}
}
