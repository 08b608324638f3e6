// Package apphealth says how many of an app's machines are healthy. The page, the command line and
// the metrics all count by this rule, which follows the rule for traffic in package endpoint.
package apphealth

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// Condition says how a current machine counts.
type Condition uint8

// The conditions. Count describes them.
const (
	Healthy Condition = iota
	Failing
	HostDown
	Starting
	OutOfService
	Asleep
)

// Host is the state of a machine's host. The zero value is a host in service.
type Host struct {
	Down    bool // its node is dead; an orderly restart does not count
	Retired bool // it is being drained, or is short-lived and has expired
}

// Machine has the facts that decide the condition of a current machine.
type Machine struct {
	State    claim.State
	Excluded bool // it is drained, has weight 0, or has started without a valid address
	Failing  bool // its checks fail
	Asleep   bool // it is stopping, and has that trait
	Host     Host
}

// Condition applies the rule.
func (m Machine) Condition() Condition {
	switch {
	case m.Excluded, m.Host.Retired:
		return OutOfService
	case m.State != claim.Starting && m.State != claim.Started && !m.Asleep:
		return OutOfService
	case m.Host.Down: // nobody can wake a machine there
		return HostDown
	case m.Asleep:
		return Asleep
	case m.State == claim.Starting:
		return Starting
	case m.Failing:
		return Failing
	}
	return Healthy
}

// Count has the number of an app's current machines in each condition.
type Count struct {
	Healthy      uint32 `json:"healthy" doc:"started machines on live hosts whose checks do not fail"`
	Failing      uint32 `json:"failing" doc:"started machines whose checks fail"`
	HostDown     uint32 `json:"host_down" doc:"machines whose host's node is dead"`
	Starting     uint32 `json:"starting" doc:"machines that are starting, or in a crash loop"`
	OutOfService uint32 `json:"out_of_service" doc:"machines that are meant to get no traffic: stopping, drained, with weight 0, without an address, or on a drained or expired host"`
	Asleep       uint32 `json:"asleep,omitempty" doc:"those of out_of_service that only sleep"`
}

// Add counts one machine.
func (c *Count) Add(condition Condition) {
	switch condition {
	case Healthy:
		c.Healthy++
	case Failing:
		c.Failing++
	case HostDown:
		c.HostDown++
	case Starting:
		c.Starting++
	case OutOfService:
		c.OutOfService++
	case Asleep:
		c.OutOfService++
		c.Asleep++
	}
}

// All returns the number of machines that should be healthy: the 6 in "4 of 6". It leaves out those
// that are out of service.
func (c Count) All() uint32 { return c.Healthy + c.Failing + c.HostDown + c.Starting }

// IsShort reports whether fewer than half of All are healthy. A deploy that starts a replacement for
// every machine at once is not short.
func (c Count) IsShort() bool { return 2*c.Healthy < c.All() }

// IsDegraded reports whether a machine fails its checks or has lost its host.
func (c Count) IsDegraded() bool { return c.Failing+c.HostDown > 0 }

// Plus returns the sum of two counts.
func (c Count) Plus(o Count) Count {
	return Count{
		Healthy: c.Healthy + o.Healthy, Failing: c.Failing + o.Failing, HostDown: c.HostDown + o.HostDown,
		Starting: c.Starting + o.Starting, OutOfService: c.OutOfService + o.OutOfService, Asleep: c.Asleep + o.Asleep,
	}
}
