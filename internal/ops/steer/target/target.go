// Package target finds out what the NAME of drain, undrain and leave means: a machine, a region or a
// process. It changes nothing.
//
// A bare name may mean any kind, and is an error if it fits two. Each target also has a full name,
// which fits no other. No lookup needs an answer from the region or process that the name means.
package target

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Kind is a kind of target.
type Kind string

// The kinds. Except for a worker, the kind begins a full name.
const (
	Machine Kind = "machine"
	Worker  Kind = "worker"
	Region  Kind = "region"
	Edge    Kind = alarm.RoleEdge
	Router  Kind = alarm.RoleRouter
	Global  Kind = alarm.RoleGlobal
)

// Target is a machine, a region or a process.
type Target struct {
	Kind    Kind
	Name    string
	Region  string // of a worker; empty if unknown
	Address string // gRPC address of a worker; empty if unknown
	Hint    string // of a machine that may not exist: what else the name may mean; may be empty

	joined bool // the process has joined with a token, or may have
}

// String returns the full name.
func (t Target) String() string {
	switch {
	case t.Kind != Worker:
		return string(t.Kind) + "/" + t.Name
	case t.Region == string(Machine) || t.Region == string(Region):
		return "region/" + t.path()
	}
	return alarm.MemberPath(alarm.RoleRegion, t.Region, t.Name)
}

// Endpoint returns the node of a worker.
func (t Target) Endpoint() client.Endpoint {
	return client.Endpoint{Role: client.Region, Region: t.Region, Name: t.Name, Address: t.Address}
}

func (t Target) path() string { return alarm.NodePath(t.Region, t.Name) }

// isCalled reports whether a bare or full name means t.
func (t Target) isCalled(name string) bool {
	return name == t.Name || name == t.String() || t.Kind == Worker && (name == t.path() || name == "region/"+t.path())
}

// parse reads a full name without asking the fleet. A bare name counts as a worker of any region.
func parse(name string) Target {
	first, rest, found := strings.Cut(name, "/")
	region, node, hasNode := strings.Cut(rest, "/")
	switch kind := Kind(first); {
	case !found:
		return Target{Kind: Worker, Name: name}
	case kind == Region && hasNode:
		return Target{Kind: Worker, Region: region, Name: node}
	case slices.Contains([]Kind{Machine, Region, Edge, Router, Global}, kind):
		return Target{Kind: kind, Name: rest}
	}
	return Target{Kind: Worker, Region: first, Name: rest}
}

// ambiguous returns the error for a name that fits several targets. forms has a way to name each.
func ambiguous(name string, forms []string) error {
	slices.Sort(forms)
	return exit.Usagef("%s is ambiguous, so nothing was changed: give one of %s", name, strings.Join(forms, ", "))
}
