package directorycopy

import (
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

const maxRank = 256 // bytes of an entry's rank

// decodeEntry converts and validates an entry from a global node.
func decodeEntry(e *globalv1.DirectoryEntry) (directory.Entry, error) {
	out := directory.Entry{Region: fleet.Region(e.GetRegion()), Rank: string(e.GetRank()), Braked: e.GetHeld()}
	if err := out.Region.Check(); err != nil {
		return directory.Entry{}, fmt.Errorf("directory entry: %w", err)
	}
	if len(out.Rank) == 0 || len(out.Rank) > maxRank {
		return directory.Entry{}, fmt.Errorf("directory entry of %s: rank has an invalid length (%d bytes)", out.Region, len(out.Rank))
	}
	var err error
	switch p, r, g := e.GetPresence(), e.GetRecord(), e.GetGeneration(); {
	case p != nil && r == nil && g == nil:
		out.Presence = new(wire.DecodeRecord(out.Region, p))
		err = out.Presence.Check()
	case r != nil && p == nil && g == nil:
		out.Record = new(wire.DecodeRegion(r))
		out.Record.Name = out.Region
		err = out.Record.Check()
	case g != nil && p == nil && r == nil:
		gen := wire.DecodeGeneration(g.GetGeneration())
		out.Generation, out.Removed, out.DrainedUntil = &gen, g.GetRemoved(), g.GetDrainedUntilUnixMs()
		out.HomeOnly = g.GetHomeOnly()
		out.HomeOnlyNumber = g.GetHomeOnlyNumber()
	default:
		err = fmt.Errorf("want exactly one of the fields 'presence', 'record' and 'generation'")
	}
	if err != nil {
		return directory.Entry{}, fmt.Errorf("directory entry of %s: %w", out.Region, err)
	}
	return out, nil
}

// decodeConfirmation converts and validates a confirmation. It answers a token that was sent
// at sent.
func decodeConfirmation(c *globalv1.Confirmation, sent instant.Instant) (directory.Confirmation, error) {
	out := directory.Confirmation{
		Region: fleet.Region(c.GetRegion()), Reporter: fleet.Worker(c.GetReporter()),
		Algorithm: c.GetAlgorithm(), Withheld: c.GetWithheld(), Isolated: c.GetAlone(), At: sent,
	}
	out.Generation = wire.DecodeGeneration(c.GetGeneration())
	if err := out.Region.Check(); err != nil {
		return directory.Confirmation{}, fmt.Errorf("confirmation: %w", err)
	}
	if err := out.Reporter.Check(); err != nil {
		return directory.Confirmation{}, fmt.Errorf("confirmation of %s: %w", out.Region, err)
	}
	digest, ok := appreport.ParseDigest(c.GetDigest())
	if !ok {
		return directory.Confirmation{}, fmt.Errorf("confirmation of %s: digest has an invalid length (%d bytes)", out.Region, len(c.GetDigest()))
	}
	const week = int64(7 * 24 * time.Hour / time.Millisecond)
	age := c.GetAgeMs()
	if age < 0 || age > week {
		return directory.Confirmation{}, fmt.Errorf("confirmation of %s: invalid age (%d ms)", out.Region, age)
	}
	out.Digest = digest
	out.At = sent.Add(-time.Duration(age) * time.Millisecond)
	return out, nil
}
