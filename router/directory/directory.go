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
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// MaxAge is the greatest age at which a copy is merged with a global node's snapshot.
// Global nodes delete withdrawals after this time, so an older copy could bring back
// withdrawn apps. It is replaced instead.
const MaxAge = appreport.ForgetAfter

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
