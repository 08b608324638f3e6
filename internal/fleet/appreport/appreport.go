// Package appreport defines what a region reports to the global nodes, and the rules for
// these reports: the size class of an app's number of machines, the order of two reports,
// and the digest by which a router proves that its directory is complete. Nothing else leaves a
// region unless another tier asks for it.
//
// All functions are pure.
package appreport

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// The limits of a report.
const (
	MaxPresence = 256     // bytes of one presence record
	MaxRegion   = 1 << 10 // bytes of one region record
	MaxGateways = 4       // of one region record
	MaxAddress  = 100     // bytes of one gateway's host:port
)

// ForgetAfter is the time from an app's withdrawal until the directories delete its record.
const ForgetAfter = 30 * 24 * time.Hour

// Class is the size class of a count, by powers of two: 0 for none, 1 for one, 2 for 2 to
// 3, 3 for 4 to 7, and so on.
type Class uint8

// MaxClass is the class of every count above 2³¹ - 1 machines.
const MaxClass Class = 32

// ClassOf returns the class of a count. Negative counts are none.
func ClassOf(n int) Class {
	if n <= 0 {
		return 0
	}
	return min(Class(bits.Len(uint(n))), MaxClass)
}

// Bounds returns the lowest and the highest count of c.
func (c Class) Bounds() (low, high int) {
	switch {
	case c == 0:
		return 0, 0
	case c >= MaxClass:
		return 1 << (MaxClass - 1), math.MaxInt
	}
	return 1 << (c - 1), 1<<c - 1
}

// Generation identifies one life of a region: a number that rises and 64 random bits. Only
// a reseed changes it.
type Generation struct {
	Number, Bits uint64
}

// String returns NUMBER-BITS, the format of configuration files.
func (g Generation) String() string { return fmt.Sprintf("%d-%016x", g.Number, g.Bits) }

// Compare orders generations by number, then by bits, which compare as signed integers
// because the directory stores them so.
func (g Generation) Compare(o Generation) int {
	return cmp.Or(cmp.Compare(g.Number, o.Number), cmp.Compare(int64(g.Bits), int64(o.Bits)))
}

// Rank orders the reports about one subject: the report with the higher rank replaces the
// other as a whole.
type Rank struct {
	Generation Generation
	Timestamp  uint64 // a rising counter of the reporter, at least its clock's Unix milliseconds
	Reporter   fleet.Worker
}

// Compare orders ranks by generation, timestamp and reporter, like the rank columns of the
// global database. Two reports of equal rank come from one reporter; the changeset in which
// they reached the global cluster then decides.
func (r Rank) Compare(o Rank) int {
	return cmp.Or(r.Generation.Compare(o.Generation), cmp.Compare(r.Timestamp, o.Timestamp), cmp.Compare(r.Reporter, o.Reporter))
}

func (r Rank) check() error {
	switch {
	case r.Generation.Number == 0 || r.Generation.Number > math.MaxInt64:
		return fmt.Errorf("generation number %d is out of range", r.Generation.Number)
	case r.Timestamp == 0 || r.Timestamp > math.MaxInt64:
		return fmt.Errorf("timestamp %d is out of range", r.Timestamp)
	}
	return r.Reporter.Check()
}

// Record is the report of one app in one region: the size class of its number of current
// machines. Class 0 is a withdrawal, which is stored as a tombstone.
type Record struct {
	Region         fleet.Region
	App            fleet.App
	Class          Class
	WithdrawnSince int64 // class 0: the timestamp with which the withdrawal was first offered; otherwise zero
	Rank           Rank

	// BrakedSince is set while the brake holds the app's withdrawal: the timestamp with which the
	// withdrawal was first offered. Only global nodes set it.
	BrakedSince int64

	// Arrived is the timestamp of the app's first report in the region; zero if that was before
	// timestamps were stored. Only global nodes set it.
	Arrived int64
}

// Residence returns for how many milliseconds the app had been in its region at the timestamp
// at. For a withdrawal it counts until the withdrawal was first offered.
func (r Record) Residence(at int64) int64 {
	if r.Class == 0 {
		at = r.WithdrawnSince
	}
	return max(0, at-r.Arrived)
}

// Check returns an error if r is not valid in a directory.
func (r Record) Check() error {
	if err := r.Region.Check(); err != nil {
		return err
	}
	if err := r.App.Check(); err != nil {
		return err
	}
	if err := r.Rank.check(); err != nil {
		return err
	}
	switch {
	case r.Class > MaxClass:
		return fmt.Errorf("machine count class %d is over the limit of %d", r.Class, MaxClass)
	case r.Class > 0 && r.WithdrawnSince != 0:
		return fmt.Errorf("an entry that has machines (count class %d) must not have a withdrawal time", r.Class)
	case r.Class == 0 && (r.WithdrawnSince <= 0 || uint64(r.WithdrawnSince) > r.Rank.Timestamp):
		return fmt.Errorf("withdrawal time %d is not between 1 and the entry's timestamp %d", r.WithdrawnSince, r.Rank.Timestamp)
	}
	return nil
}

// Gateway is a region node that answers routers.
type Gateway struct {
	Node    fleet.Worker
	Address string // host:port of its gRPC
}

// Region is a region's report about itself.
type Region struct {
	Name       fleet.Region
	Gateways   []Gateway // at most MaxGateways
	Locality   string
	SchemaHash uint64
	Rank       Rank
}

// Check returns an error if r is not valid in a directory.
func (r Region) Check() error {
	if err := r.Name.Check(); err != nil {
		return err
	}
	if r.Locality != "" {
		if err := fleet.CheckLocality(r.Locality); err != nil {
			return err
		}
	}
	if len(r.Gateways) > MaxGateways {
		return fmt.Errorf("%d gateways are over the limit of %d", len(r.Gateways), MaxGateways)
	}
	for _, g := range r.Gateways {
		if err := g.Node.Check(); err != nil {
			return err
		}
		if err := checkHostPort(g.Address); err != nil {
			return fmt.Errorf("gateway %s: %w", g.Node, err)
		}
	}
	return r.Rank.check()
}

// SameContent reports whether r and o differ at most in rank.
func (r Region) SameContent(o Region) bool {
	return r.Name == o.Name && r.Locality == o.Locality && r.SchemaHash == o.SchemaHash && slices.Equal(r.Gateways, o.Gateways)
}

const hostRunes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-"

func checkHostPort(s string) error {
	if len(s) > MaxAddress {
		return fmt.Errorf("address of %d bytes is over the limit of %d", len(s), MaxAddress)
	}
	host, portText, found := strings.CutLast(s, ":")
	if !found {
		return fmt.Errorf("address %q has no port", s)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || port == 0 {
		return fmt.Errorf("address %q: bad port", s)
	}
	if inner, ok := strings.CutPrefix(host, "["); ok {
		inner, ok = strings.CutSuffix(inner, "]")
		if _, err := netip.ParseAddr(inner); !ok || err != nil || strings.Contains(inner, "%") {
			return fmt.Errorf("address %q: bad IPv6 address", s)
		}
		return nil
	}
	if host == "" || strings.ContainsFunc(host, func(r rune) bool { return !strings.ContainsRune(hostRunes, r) }) {
		return fmt.Errorf("address %q: bad host", s)
	}
	return nil
}
