// Package hosts tests the Debian package on hosts with real systemd, Docker and nginx. The tests that
// boot hosts have the build tag idle, and need root:
//
//	make test-hosts                 # the default run
//	make test-hosts ONLY=Compose    # the tests whose names match
//	make test-hosts REBOOTS=10      # ten reboots and ten power cuts, instead of three
//	make test-week SEED=7 FOR=1h    # overlapping incidents in one fleet; FOR=0 plays each once
//
// To play only some incidents of the week, run go test with the flag -incidents PATTERN.
//
// The tests with the tag integration need no host. They check that the guides still have the commands
// that the others paste, and they check the plan and the verdicts of the bad week.
//
// Each test has a fleet of its own. The commands that set it up come from the README and the guides,
// with only their placeholders filled in. The set-up edits no configuration file, except for the
// template that the guide adds to an edge.
//
// A scenario passes events to world.judge, which plays them under steady traffic through each
// region's nginx. The scenario then checks the results. To add an event, write a function in
// event_test.go that returns one.
package hosts
