package consul

import (
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
)

type check struct {
	CheckID, Name, Type string
	ServiceID           string // empty for a check of the node
	Status, Output      string
}

func (c check) isMaintenance() bool {
	return c.CheckID == "_node_maintenance" || strings.HasPrefix(c.CheckID, "_service_maintenance:")
}

// blank reports whether a check looks like one that has not run yet: critical, without output.
func (c check) blank() bool {
	return c.Status == "critical" && (c.Output == "" || c.Type == "alias" && strings.HasSuffix(c.Output, "failing: "))
}

// talkative lists the types of checks that have output whenever they fail.
var talkative = []string{"http", "tcp", "udp", "grpc", "h2ping"}

// grace is the time that other checks get for their first result, after the agent was away.
const grace = time.Minute

// judge tells a check that has not run yet from one that fails. Consul calls both critical, and a
// script or a TTL check can fail without output.
type judge struct {
	noOutput bool            // the agent discards the output of all checks
	waiting  map[string]bool // ids of the checks that have been blank since the agent came back
	back     time.Time       // when it came back
}

// observe takes each list of checks. wasAway says that the agent may have restarted before it.
func (j *judge) observe(checks map[string]check, wasAway, noOutput bool) {
	if wasAway {
		j.back = time.Now()
	}
	waiting := map[string]bool{}
	for _, c := range checks {
		if c.blank() && (wasAway || j.waiting[c.CheckID]) && time.Since(j.back) < grace {
			waiting[c.CheckID] = true
		}
	}
	j.waiting, j.noOutput = waiting, noOutput
}

func (j *judge) health(c check) worker.Health {
	switch {
	case c.Status == "passing":
		return worker.Passing
	case c.Status == "warning":
		return worker.Warning
	case j.waiting[c.CheckID], c.blank() && !j.noOutput && slices.Contains(talkative, c.Type):
		return worker.Pending
	}
	return worker.Failing
}
