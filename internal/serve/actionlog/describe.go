package actionlog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// call is a call of the API that succeeded.
type call struct {
	caller            identity.ID
	request, response any
}

// maxText limits the text of an action, in bytes.
const maxText = 200

// describe returns the action of a call without its time, or nil if the call is no action. A
// call that changed nothing is no action, if its response shows that.
func describe(c call, self Config) *clusterv1.Action {
	a := cmp.Or(ofAdmin(c, self), ofRegion(c, self), ofGlobal(c), ofIssuer(c), ofRouter(c))
	if a != nil {
		a.Who = c.caller.Name
	}
	return a
}

func newAction(verb, region, format string, args ...any) *clusterv1.Action {
	text := fmt.Sprintf(format, args...)
	return &clusterv1.Action{Verb: verb, Region: region, Text: strings.ToValidUTF8(text[:min(len(text), maxText)], "")}
}

func ofAdmin(c call, self Config) *clusterv1.Action {
	switch r := c.request.(type) {
	case *adminv1.EvictWorkerRequest:
		if self.Region == "" {
			return newAction("evict", "", "evicted global node %s", r.GetWorker())
		}
		return newAction("evict", self.Region, "evicted worker %s/%s", self.Region, r.GetWorker())
	case *adminv1.ReleaseWithheldRequest:
		return newAction("release", self.Region, "released withheld record %s", r.GetHash())
	case *adminv1.DiscardWithheldRequest:
		return newAction("discard", self.Region, "discarded withheld record %s", r.GetHash())
	}
	return nil
}

func ofRegion(c call, self Config) *clusterv1.Action {
	region := self.Region
	switch r := c.request.(type) {
	case *regionv1.SetWorkerRequest:
		if r.GetOnlyDraining() && wrote(c) { // a daemon sets the whole row
			verb := drainVerb(!r.GetDraining())
			return newAction(verb, region, "%sed worker %s/%s", verb, region, self.Node)
		}
	case *regionv1.DrainMachinesRequest:
		if drained, _ := c.response.(*regionv1.DrainMachinesResponse); wrote(c) {
			verb := drainVerb(r.GetUndo())
			return newAction(verb, region, "%sed machine %s", verb, alarm.Abbreviate(drained.GetIds()))
		}
	case *regionv1.DestroyRequest:
		if c.caller.Role == identity.Operator && wrote(c) { // for a daemon it is an ordinary write
			return newAction("destroy", region, "destroyed machine %s in region %s", r.GetId(), region)
		}
	case *regionv1.ApplySchemaRequest, *regionv1.AddSchemaRequest:
		planned, ok := c.response.(interface{ GetPlan() *regionv1.SchemaPlan })
		if ok && len(planned.GetPlan().GetSteps()) > 0 {
			return newAction("schema", region, "changed the schema of region %s", region)
		}
	case *regionv1.RecoverRequest:
		if r.GetStep() == regionv1.RecoverStep_RECOVER_STEP_START_OVER {
			return newAction("start-over", region, "let region %s continue without its lost data", region)
		}
		merged, _ := c.response.(*regionv1.RecoverResponse)
		if slices.ContainsFunc(merged.GetCheckpoints(), (*regionv1.MergedCheckpoint).GetAdded) {
			return newAction("restore", region, "restored checkpoints of region %s", region)
		}
	case *regionv1.RestoreTablesRequest:
		if restored, _ := c.response.(*regionv1.RestoreTablesResponse); r.GetWrite() {
			moment := time.UnixMilli(restored.GetMomentUnixMs()).UTC().Format(time.RFC3339)
			return newAction("restore", region, "restored table %s of region %s to %s", alarm.Abbreviate(r.GetTables()), region, moment)
		}
	case *regionv1.ReseedRequest:
		if to := wire.DecodeGeneration(r.GetGeneration()); to == wire.DecodeGeneration(r.GetBack()) {
			return newAction("reseed", region, "joined nodes of region %s to generation %v", region, to)
		}
		return reseeded(region, r.GetGeneration())
	}
	return nil
}

func ofGlobal(c call) *clusterv1.Action {
	switch r := c.request.(type) {
	case *globalv1.DecideRouteRequest:
		if edge, isDrain := decision.EdgeOf(r.GetRoute()); isDrain && r.GetApp() == "" {
			return newAction("undrain", "", "undrained edge %s", edge)
		} else if isDrain {
			return newAction("drain", "", "drained edge %s", edge)
		}
		edges := "the edges of " + cmp.Or(r.GetHome(), "all regions")
		if r.GetApp() == "" {
			return newAction("route", r.GetHome(), "removed route %s at %s", r.GetRoute(), edges)
		}
		return newAction("route", r.GetHome(), "accepted route %s for app %s at %s", r.GetRoute(), r.GetApp(), edges)
	case *globalv1.AddRegionRequest:
		if added, _ := c.response.(*globalv1.AddRegionResponse); !added.GetExisted() {
			return newAction("add", r.GetRegion(), "added region %s", r.GetRegion())
		}
	case *globalv1.RemoveRegionRequest:
		return newAction("remove", r.GetRegion(), "removed region %s", r.GetRegion())
	case *globalv1.ReleaseRegionRequest:
		return newAction("release", r.GetRegion(), "released the brake of region %s%s", r.GetRegion(), period(r.GetForMs()))
	case *globalv1.DrainRegionRequest:
		verb := drainVerb(r.GetUndo())
		return newAction(verb, r.GetRegion(), "%sed region %s%s", verb, r.GetRegion(), period(r.GetForMs()))
	case *globalv1.SetRegionRequest:
		return newAction("set", r.GetRegion(), "set home-only of region %s to %t", r.GetRegion(), r.GetHomeOnly())
	case *globalv1.RaiseGenerationRequest:
		return reseeded(r.GetRegion(), r.GetGeneration())
	}
	return nil
}

func ofRouter(c call) *clusterv1.Action {
	switch r := c.request.(type) {
	case *routerv1.ReleaseHoldRequest:
		return ofHolds(c, "release", "released")
	case *routerv1.DenyHoldRequest:
		return ofHolds(c, "deny", "denied")
	case *routerv1.ForgetRequest:
		return newAction("forget", "", "forgot %s %s", r.GetRole(), r.GetName())
	}
	return nil
}

// ofHolds describes a call that released or denied a canary's holds. A router without such a
// hold did nothing.
func ofHolds(c call, verb, did string) *clusterv1.Action {
	answer, ok := c.response.(interface{ GetHolds() []*routerv1.Hold })
	if !ok || len(answer.GetHolds()) == 0 {
		return nil
	}
	h, more := answer.GetHolds()[0], ""
	if n := len(answer.GetHolds()) - 1; n > 0 {
		more = fmt.Sprintf(", and %d more", n)
	}
	return newAction(verb, h.GetRegion(), "%s the canary hold on machine %s on %s/%s%s", did, h.GetMachine(), h.GetRegion(), h.GetWorker(), more)
}

// reseeded has the same text on the global node and on every node of the region, so that a
// router records one action.
func reseeded(region string, g *clusterv1.Generation) *clusterv1.Action {
	return newAction("reseed", region, "reseeded region %s to generation %v", region, wire.DecodeGeneration(g))
}

// wrote reports whether a write changed a row.
func wrote(c call) bool {
	w, ok := c.response.(interface{ GetWritten() *regionv1.Written })
	return ok && w.GetWritten().GetChanged() > 0
}

func drainVerb(undo bool) string {
	if undo {
		return "undrain"
	}
	return "drain"
}

// period returns " for DURATION", or "" for zero.
func period(ms int64) string {
	if ms <= 0 {
		return ""
	}
	return " for " + (time.Duration(ms) * time.Millisecond).String()
}
