//go:build integration

package guide

import "testing"

// onWorker pastes the guide of a source on iad-1, whose address is 10.0.0.11. That host is also the fleet's
// global node and router, and its root is the operator. p.before runs first, and starts the source's
// program. The page then runs 'echo TOKEN | firebreak join -', with a token of the region iad.
func onWorker(t *testing.T, p page, want ...string) {
	t.Helper()
	p.before = `firebreak init --fleet acme
		token=$(firebreak token create --region iad)
		` + p.before
	p.means = append(p.means, "echo TOKEN", `echo "$token"`)
	onHosts(t, "iad-1", []page{p}, want...)
}
