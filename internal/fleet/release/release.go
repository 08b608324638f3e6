// Package release holds the release number, and defines which releases work together. It also
// lists which processes of a fleet run which version.
//
// One number, the protocol, covers all messages between processes. A release supports its own
// protocol and at least the protocol of the previous release.
//
// To start a new release, raise [Number], add a row to the table in CHANGELOG.md, and
// point .ci/previous at the last commit of the previous release.
package release

import (
	"cmp"
	"slices"
)

// Number is the number of this release. The program and the packages take their version from it.
const Number = "0.7.0"

// Protocol is a version of the messages between processes.
type Protocol uint32

// Newest is the protocol of this release. A release raises it if it adds a frame, a request or a field
// on which others rely.
const Newest Protocol = 5

// Process is one process of a fleet.
type Process struct {
	Role    string // region, global, router or edge
	Name    string
	Version string // of its program; empty if it is not known
}

// Version is the processes that run one version of the program.
type Version struct {
	Version   string   `json:"version"` // empty for the processes whose version is not known
	Processes []string `json:"processes"`
}

// Versions groups processes by their version. The versions are in descending order, so the unknown
// one comes last. The processes keep their order.
func Versions(all []Process) []Version {
	out := []Version{}
	for _, p := range all {
		i := slices.IndexFunc(out, func(v Version) bool { return v.Version == p.Version })
		if i < 0 {
			i, out = len(out), append(out, Version{Version: p.Version})
		}
		out[i].Processes = append(out[i].Processes, p.Name)
	}
	slices.SortFunc(out, func(a, b Version) int { return cmp.Compare(b.Version, a.Version) })
	return out
}
