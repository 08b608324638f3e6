package incidents

import (
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// remedy is an alarm that a test causes, and a command that the alarm prints.
type remedy struct {
	cause   alarm.Cause
	command string // its first words
	fault   string // a key of causing
	victim  string
	place   string // of the alarm; empty means the victim
	via     string // the process at which status is asked; empty means the router
	socket  bool   // it is asked at its unix socket
	guard   string // the flag that the command's refusal has to name; empty if nothing refuses it
	ends    bool   // the command ends the alarm
	prints  string // a part of its output
}

// The first words of the commands that remove a node and a region.
const (
	evict        = "leave"
	removeRegion = "leave region/"
)

// remedies has the cases for each of some fleets, in order.
var remedies = map[string][]remedy{
	"g1 iad/w1 iad/w2 iad/w3 r1": {
		{cause: alarm.NodeStopped, command: evict, fault: "stop", victim: "iad/w3", guard: "--allow-shrink", ends: true},
		{cause: alarm.NodeStopped, command: evict, fault: "stop", victim: "iad/w2", via: "iad/w1", socket: true, guard: "--allow-shrink", ends: true},
		{cause: alarm.NodeDown, command: evict, fault: "kill", victim: "iad/w1", via: "iad/w2", guard: "--allow-shrink", ends: true},
	},
	"g1 g2 iad/w1 r1 r2": {
		{cause: alarm.NodeDown, command: evict, fault: "kill", victim: "g2", ends: true},
		{cause: alarm.NodeStopped, command: evict, fault: "stop", victim: "g2", via: "g1", ends: true},
		{cause: alarm.NodeQuiet, command: "leave router/", fault: "suspend", victim: "r2", ends: true},
	},
	"g1 iad/w1 r1 r2 e1 e2": {
		{cause: alarm.EdgeGone, command: "leave edge/", fault: "stop", victim: "e1", ends: true},
		{cause: alarm.ProxyGone, command: "leave edge/", fault: "kill", victim: "e2", ends: true},
		{cause: alarm.CertificateHost, command: "tls issue", fault: "certifyOtherHost", victim: "e1", prints: "--host"},
		{cause: alarm.CertificateExpires, command: "tls renew", fault: "certifyBriefly", victim: "g1", prints: "Usage:"},
		{cause: alarm.CallerExpires, command: "tls renew", fault: "callWithOldCertificate", victim: "r1", place: "operator prometheus", prints: "Usage:"},
		{cause: alarm.CertificateExpired, command: "tls renew", fault: "expire", victim: "r2", prints: "Usage:"},
	},
	"g1 iad/w1 ams/w1 r1": {
		{cause: alarm.RegionNotHeard, command: "status", fault: "kill", victim: "ams/w1", place: "region ams", via: "g1", prints: "Start the region's nodes"},
		{cause: alarm.RegionDown, command: "drain region/", fault: "kill", victim: "ams/w1", place: "region ams", prints: "left to take traffic: iad"},
		{cause: alarm.RegionDown, command: removeRegion, fault: "kill", victim: "ams/w1", place: "region ams", guard: "--force", ends: true},
	},
	"g1 iad/w1 iad/w2 iad/w3 ams/w1 r1": {
		{cause: alarm.NodesDown, command: "drain region/", fault: "killPeers", victim: "iad/w3", place: "iad/w1,iad/w2", prints: "left to take traffic: ams"},
	},
	"g1 iad/w1 fra/w1 r1": {
		{cause: alarm.RegionNeverSeen, command: removeRegion, fault: "addEmptyRegion", victim: "g1", place: "region nrt", guard: "--force", ends: true},
		{cause: alarm.NodeDown, command: "leave global/", fault: "killStrayGlobal", victim: "g1", place: "g9", ends: true},
		{cause: alarm.RegionQuiet, command: removeRegion, fault: "suspend", victim: "fra/w1", place: "region fra", guard: "--force", ends: true},
	},
}

func (r remedy) isFor(s alarm.Step) bool {
	return strings.HasPrefix(strings.Join(s.Command, " "), "firebreak "+r.command)
}

// The rows of alarms have their own tests, beside the code that raises them. Packages issuing, spot
// and cli have the cases of processes that have joined.
// Package laptop runs the access commands, and package e2e those for a full disk.
func TestEveryCommandOfTheTableHasACase(t *testing.T) {
	ofJoined := []alarm.Cause{alarm.DiskUnwritable, alarm.NodeRevoked, alarm.NodeLockedOut, alarm.EdgeRevoked, alarm.RegionHostsGone, alarm.RegionHostsAwaited, alarm.RegionLostTables}
	var all []remedy
	for _, some := range remedies {
		all = append(all, some...)
	}
	for _, row := range alarm.Table() {
		isAlarm := slices.ContainsFunc(alarm.FindingRows(), func(a alarm.Row) bool { return a.Cause == row.Cause })
		hasCase := slices.ContainsFunc(all, func(r remedy) bool { return r.cause == row.Cause })
		for _, step := range row.Steps {
			isOfJoined := len(step.Command) > 1 && slices.Contains([]string{"leave", "token", "authority", "access"}, step.Command[1]) &&
				!slices.Contains(step.Command, "--no-revoke") && !(remedy{command: removeRegion}).isFor(step)
			if slices.Contains(ofJoined, row.Cause) || isOfJoined {
				continue
			}
			if len(step.Command) > 0 && !isAlarm && !(hasCase && slices.ContainsFunc(all, func(r remedy) bool { return r.isFor(step) })) {
				t.Errorf("no case runs %q for the cause %s", step.Command, row.Cause)
			}
		}
	}
}
