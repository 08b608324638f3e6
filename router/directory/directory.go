// Package directory is a router's copy of the global directory. For each region it says
// which apps have machines there, how to reach the region, and how well that is proven. The
// package does no I/O: its caller passes in entries, confirmations and the time.
//
// It guarantees:
//
//   - Entries merge by rank: the higher one wins, in whatever order and from
//     whichever global node they come. Withdrawals are entries too.
//   - An app that a snapshot lacks stays, marked as missing, until its region
//     confirms that it is gone. So global nodes that lost their disks empty no copy.
//   - A region is removed only when an operator removed it.
//   - If the followed global node has an entry with a lower rank than the copy, that
//     entry is remembered. It replaces the copy's row once the region confirms it:
//     then the global cluster has lost the newer row, and nobody will send it again.
//   - A region provably does not run an app only if it sent a confirmation within the
//     last 15 s whose digest matches the rows that this copy had at some time in
//     these 15 s, and the app was absent then and still is. If the copy or the
//     global node lags, the digests differ and prove nothing.
//
// Without newer data, queries get the last known rows with their age.
//
// This package is not a supported API: any release may change it.
package directory

import (
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// MaxAge is the greatest age at which a copy is merged with a global node's snapshot.
// Global nodes delete withdrawals after this time, so an older copy could bring back
// withdrawn apps. It is replaced instead.
const MaxAge = appreport.ForgetAfter

const maxRank = 256 // bytes of an entry's rank

// Entry is one row of the directory. Exactly one of the pointers is set.
type Entry struct {
	Region       fleet.Region
	Presence     *appreport.Record
	Record       *appreport.Region
	Generation   *appreport.Generation
	Rank         string // compared as bytes, and only with entries of the same subject
	Braked       bool   // presence: the brake holds the app's withdrawal
	Removed      bool   // generation: an operator removed the region
	DrainedUntil int64  // generation: the region is being drained until then, in Unix milliseconds

	HomeOnly       bool  // generation: only proxies whose home is the region use its machines
	HomeOnlyNumber int64 // the HomeOnly with the highest number counts
}

// Confirmation is a region's confirmation that its last report is still true.
type Confirmation struct {
	Region     fleet.Region
	Generation appreport.Generation
	Reporter   fleet.Worker
	Digest     appreport.Digest
	Algorithm  uint32
	Withheld   uint64
	Isolated   bool            // too many nodes of the region do not answer
	At         instant.Instant // the region's report was still true at this time, or later
}

// FromEntry converts and validates an entry from a global node.
func FromEntry(e *globalv1.DirectoryEntry) (Entry, error) {
	out := Entry{Region: fleet.Region(e.GetRegion()), Rank: string(e.GetRank()), Braked: e.GetHeld()}
	if err := out.Region.Check(); err != nil {
		return Entry{}, fmt.Errorf("directory entry: %w", err)
	}
	if len(out.Rank) == 0 || len(out.Rank) > maxRank {
		return Entry{}, fmt.Errorf("directory entry of %s: rank has an invalid length (%d bytes)", out.Region, len(out.Rank))
	}
	var err error
	switch p, r, g := e.GetPresence(), e.GetRecord(), e.GetGeneration(); {
	case p != nil && r == nil && g == nil:
		out.Presence, err = fromPresence(out.Region, p)
	case r != nil && p == nil && g == nil:
		out.Record, err = fromRecord(out.Region, r)
	case g != nil && p == nil && r == nil:
		gen := fromGeneration(g.GetGeneration())
		out.Generation, out.Removed, out.DrainedUntil = &gen, g.GetRemoved(), g.GetDrainedUntilUnixMs()
		out.HomeOnly = g.GetHomeOnly()
		out.HomeOnlyNumber = g.GetHomeOnlyNumber()
	default:
		err = fmt.Errorf("want exactly one of the fields 'presence', 'record' and 'generation'")
	}
	if err != nil {
		return Entry{}, fmt.Errorf("directory entry of %s: %w", out.Region, err)
	}
	return out, nil
}

// FromConfirmation converts and validates a confirmation. It answers a token that was sent
// at sent.
func FromConfirmation(c *globalv1.Confirmation, sent instant.Instant) (Confirmation, error) {
	out := Confirmation{
		Region: fleet.Region(c.GetRegion()), Reporter: fleet.Worker(c.GetReporter()),
		Algorithm: c.GetAlgorithm(), Withheld: c.GetWithheld(), Isolated: c.GetAlone(), At: sent,
	}
	out.Generation = fromGeneration(c.GetGeneration())
	if err := out.Region.Check(); err != nil {
		return Confirmation{}, fmt.Errorf("confirmation: %w", err)
	}
	if err := out.Reporter.Check(); err != nil {
		return Confirmation{}, fmt.Errorf("confirmation of %s: %w", out.Region, err)
	}
	digest, ok := appreport.ParseDigest(c.GetDigest())
	if !ok {
		return Confirmation{}, fmt.Errorf("confirmation of %s: digest has an invalid length (%d bytes)", out.Region, len(c.GetDigest()))
	}
	const week = int64(7 * 24 * time.Hour / time.Millisecond)
	age := c.GetAgeMs()
	if age < 0 || age > week {
		return Confirmation{}, fmt.Errorf("confirmation of %s: invalid age (%d ms)", out.Region, age)
	}
	out.Digest = digest
	out.At = sent.Add(-time.Duration(age) * time.Millisecond)
	return out, nil
}

func fromPresence(region fleet.Region, p *globalv1.Presence) (*appreport.Record, error) {
	out := &appreport.Record{
		Region: region, App: fleet.App(p.GetApp()),
		Class: appreport.Class(min(p.GetClass(), 255)), WithdrawnSince: p.GetSinceUnixMs(),
		Rank: appreport.Rank{Generation: fromGeneration(p.GetGeneration()), Timestamp: p.GetStamp(), Reporter: fleet.Worker(p.GetReporter())},
	}
	return out, out.Check()
}

func fromRecord(region fleet.Region, r *globalv1.RegionRecord) (*appreport.Region, error) {
	out := &appreport.Region{
		Name: region, Locality: r.GetLocality(), SchemaHash: r.GetSchemaHash(),
		Rank: appreport.Rank{Generation: fromGeneration(r.GetGeneration()), Timestamp: r.GetStamp(), Reporter: fleet.Worker(r.GetReporter())},
	}
	for _, g := range r.GetGateways() {
		out.Gateways = append(out.Gateways, appreport.Gateway{Node: fleet.Worker(g.GetNode()), Address: g.GetAddress()})
	}
	return out, out.Check()
}

// generation is implemented by all protobuf messages with a generation.
type generation interface {
	GetNumber() uint64
	GetBits() uint64
}

func fromGeneration(g generation) appreport.Generation {
	return appreport.Generation{Number: g.GetNumber(), Bits: g.GetBits()}
}
