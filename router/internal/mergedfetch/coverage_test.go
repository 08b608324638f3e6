package mergedfetch_test

import (
	"strings"
	"testing"
)

func TestAStatementReadsItsOwnCoverage(t *testing.T) {
	f := newFleet(t)
	f.down = "nrt"
	const gaps = "(SELECT count(*) FROM fleet_coverage WHERE NOT covered AND region = 'nrt' AND state = 'unreachable')"
	f.expect("SELECT count(*), "+gaps+" FROM vms", "[[206 1]]; nrt unreachable")
	f.expect("SELECT count(*), "+gaps+" FROM vms WHERE region = 'ams'", "[[62 0]]")
	if got := strings.Join(f.asked, " "); got != "ams" {
		t.Errorf("asked %s, want only the region of the rows", got)
	}
	f.expect("SELECT count(*), sum(covered) FROM fleet_coverage", "[[3 2]]; nrt unreachable")
	if f.fetched != 0 {
		t.Errorf("fetched %d rows for the coverage alone", f.fetched)
	}
	f.expect("SELECT covered FROM fleet_coverage WHERE region = 'nrt'", "[[0]]; nrt unreachable")
}
