// Package directory has the state of one region at a global node and judges its
// reports: which report wins, which is refused, which withdrawals the brake holds back,
// and which reporters are confirmed.
//
// Each region has its own Core, so that no region can change the answers about another.
// Judging a report returns a Verdict and changes nothing. The caller stores the
// accepted records, and passes them to Put afterwards. A record is replaced by one with
// a higher rank. Withdrawn apps are removed after 30 days.
//
// Readers call ChangesSince with the sequence that they have reached. They get each
// changed entry once with its current content, however often it changed, so a slow
// reader needs no queue. A Core does no I/O and reads no clock.
//
// Package region/report describes the sender: ranks, refusals and the digest of a confirmation.
//
// # When a router may skip a region
//
// A router need not query a region about an app if all of this holds:
//
//   - The region's last confirmation is less than 15 s old.
//   - The digest in that confirmation matches the router's own rows of the region.
//   - The app is not in those rows.
//
// So neither a global node that lags nor an outdated copy of the directory can prove that an app
// is absent.
//
// # The brake
//
// A region that loses its rows through a fault would withdraw all its apps. The brake holds those
// withdrawals. It counts only apps that have been in the region for 24 hours, so CI jobs and
// previews do not trip it. A withdrawal is held if, including it, more than 20 such apps and more
// than half of the region's are lost within an hour.
//
// The brake judges a withdrawal by the replicated rows alone, so all global nodes reach the same
// verdict. It counts the withdrawals that were first offered in the hour before this one, or after
// it. A hold clears when the region reports the app again, or an operator releases it.
//
// Growth is never held, but tenfold growth within 10 minutes raises an alarm. With Config.Observe
// nothing is held, and alarms say what would have been.
//
// # Evicted gateways
//
// An evicted gateway may not know that it was evicted. So each token names the region's other
// gateways that have a session, with their boots, and every gateway answers which of them were
// evicted. The global node closes those sessions, and accepts only later boots of those nodes. A
// node gets a later boot when it restarts, or reaches its peers again.
//
// A global node keeps this in memory only, and learns it again within seconds of a restart.
//
// # Removed regions
//
// A removal withdraws the region's apps and gateways, so the region returns empty: see Core.Empty.
//
// # Storage
//
// Package global stores each region in its own database, REGION.db, and the list of regions in
// global.db. A write never deletes a row: it replaces the row with one of a higher rank.
//
//	table              key          other columns
//	fleet_presence     region, app  class, since, RANK, arrived, held
//	fleet_regions      region       gateways, locality, schema_hash, RANK
//	fleet_drains       region       number, until, who
//	fleet_releases     region       number, until, who
//	fleet_removals     region       number, until, who
//	fleet_generations  region       number, bits
//	fleet_evicted      node         boot, who
//
// RANK stands for generation_number, generation_bits, timestamp and reporter. The last three tables
// are in global.db. The setting home_only is a row in the issuer's database.
//
// This package is not a supported API: any release may change it.
package directory
