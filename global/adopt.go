package global

import (
	"context"
	"log/slog"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// The bits of a first generation are in this range, the lowest when compared as signed integers.
const (
	lowestBits = 1 << 63
	firstBits  = 1 << 42 // its size: the Unix milliseconds until the year 2109
)

// firstGeneration returns the generation of a new region. The region may only seem new, because the
// global nodes have lost their disks, and the list of regions can never go back to a lower generation.
// So the result ranks below all earlier results, and almost surely below random bits.
func firstGeneration(now time.Time) appreport.Generation {
	return appreport.Generation{Number: 1, Bits: lowestBits + firstBits - 1 - uint64(now.UnixMilli())%firstBits}
}

// isFirstGeneration reports whether g is a result of firstGeneration, and so no operator's choice.
func isFirstGeneration(g appreport.Generation) bool {
	return g.Number == 1 && g.Bits-lowestBits < firstBits
}

// adopter learns regions and their generations from the gateways that report. Safe for concurrent use.
type adopter struct {
	shards       *shards
	issuer       *issuer.Issuer
	checkServing func() error
	log          *slog.Logger
}

// adopt stores the generation g, in which a gateway reports, if the list of regions should have it.
// joined tells whether the gateway has joined with a token.
//
// A node learns during a rebuild, and if its list was empty at its start. It then adds an unknown region.
// It also accepts a higher number, because a node that missed a reseed may have reported first. A first
// generation that no node has used gives way to a joined gateway at any time.
func (a *adopter) adopt(ctx context.Context, region fleet.Region, g appreport.Generation, joined bool) error {
	if a.checkServing() != nil || region.Check() != nil || g.Number == 0 || g.Number > 1<<32 {
		return nil
	}
	var listed appreport.Generation
	var unused, removed bool
	if l := a.shards.get(region); l != nil {
		if l.ready(ctx) != nil {
			return nil // the session reports it
		}
		l.withDirectory(func(c *directory.Core) {
			listed, _ = c.Generation()
			_, reported := c.Region()
			unused = isFirstGeneration(listed) && !reported && len(l.gateways.sessions()) == 0
			removed = c.Removed()
		})
	}
	learns := a.shards.adoptsRegions.Load() || a.issuer.IsRebuilding()
	givesWay := unused && (learns || joined) && g.Compare(listed) > 0
	if removed || !givesWay && !(learns && g.Number > listed.Number) {
		return nil
	}
	if joined && (givesWay || listed.Number == 0) { // its token once put the region into the list
		if err := a.issuer.BeginRebuild(ctx); err != nil {
			return err
		}
	}
	err := a.shards.putGeneration(ctx, region, g, func(stored appreport.Generation) (bool, error) {
		return stored == listed, nil // otherwise another gateway was faster
	})
	if err != nil {
		return err
	}
	a.log.Info("learned the generation of a region from its gateway", "region", string(region), "generation", g)
	return a.shards.waitOpen(ctx, region)
}
