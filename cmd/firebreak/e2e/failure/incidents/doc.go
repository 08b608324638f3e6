// Package incidents breaks fleets of real processes, and compares what firebreak status says with
// what the test did. Each process has a host of its own: a network namespace and a small disk.
//
// The seeded test runs a few seeds by default. To run others:
//
//	go test -tags integration ./cmd/firebreak/e2e/failure/incidents -run Combinations -timeout 1h -v -seeds 1-30
//
// Under the tag idle, twenty incidents from the manual check the first line of status and of the page, and
// how soon it appears: make test-incidents.
//
// The flag -long adds what takes a minute of waiting. The tests need root and ip(8).
package incidents
