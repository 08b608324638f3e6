package nomad

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/registration"
)

// describe returns the allocation's registrations, sorted.
func (e *entry) describe() []registration.Registration {
	var all []registration.Registration
	for _, id := range slices.Sorted(maps.Keys(e.instances)) {
		in := e.instances[id]
		r := registration.Registration{
			ID: e.machineID(in), Name: in.ServiceName, Address: in.Address, Port: in.Port,
			Tags: in.Tags, Meta: in.block.Meta, Weights: in.block.Weights,
		}
		if e.Namespace != "default" {
			// A service's name has no dot. So the daemon sees two names if another maps to the same app.
			r.Name += "." + e.Namespace
		}
		if e.DeploymentStatus.Canary && len(in.block.CanaryMeta) > 0 {
			r.Meta = in.block.CanaryMeta
		}
		tasks := e.group.tasksOf(in.block)
		if len(tasks) == 1 {
			r.Image, _ = tasks[0].Config.Image.(string)
		}
		r.State = e.state(in, tasks)
		restarts, restarted := e.restarts(tasks)
		if restarts > 0 {
			r.Boot = strconv.Itoa(restarts)
		}
		r.Checks = e.checks(in, restarted)
		all = append(all, r)
	}
	return all
}

// machineID returns the service's name with the short id of the allocation, as `nomad status`
// shows it. If several blocks have that name, the block's task and port follow.
func (e *entry) machineID(in instance) string {
	id := in.ServiceName + "-" + e.ID[:min(len(e.ID), 8)]
	isTwin := func(b block) bool { return b.key() != in.block.key() && fits(b.Name, in.ServiceName) }
	if slices.ContainsFunc(e.blocks, isTwin) {
		id += "-" + in.block.owner + "-" + in.block.PortLabel
	}
	return id
}

// state returns the state of an instance. Nomad registers a group's services before its tasks run.
func (e *entry) state(in instance, tasks []task) worker.State {
	if in.deregistered || e.DesiredStatus != "run" {
		return worker.Stopping
	}
	state := worker.Stopping // unless a task is left
	for _, t := range tasks {
		switch e.TaskStates[t.Name].State {
		case "running":
			state = worker.Running
		case "dead":
		default:
			return worker.Starting
		}
	}
	return state
}

// restarts returns how often the tasks were restarted, and the Unix time of the last restart.
func (e *entry) restarts(tasks []task) (count int, last int64) {
	for _, t := range tasks {
		if state := e.TaskStates[t.Name]; state.Restarts > 0 {
			count, last = count+state.Restarts, max(last, state.StartedAt.Unix())
		}
	}
	return count, last
}

// checks returns the checks of an instance. A result from before a restart says nothing about the
// new process. A readiness check counts like any other: it decides about traffic.
func (e *entry) checks(in instance, restarted int64) []registration.Check {
	var checks []registration.Check
	for _, c := range in.block.Checks {
		r := e.resultOf(in, c)
		check := registration.Check{Name: cmp.Or(r.Check, c.Name), Health: worker.Failing, Output: r.Output}
		switch {
		case r.Status == "" || r.Status == "pending" || r.Timestamp <= restarted:
			check.Health, check.Output = worker.Pending, ""
		case r.Status == "success":
			check.Health, check.Output = worker.Passing, ""
		}
		checks = append(checks, check)
	}
	return checks
}

// resultOf returns the result of a check, or none. Results name only the service and the check, and
// Nomad gives all unnamed checks of a service the same name. Of several, the worst counts.
func (e *entry) resultOf(in instance, c checkBlock) result {
	rank := func(r result) int { return slices.Index([]string{"pending", "success"}, r.Status) }
	var found []result
	for _, r := range e.results {
		sameTask := r.Task == in.block.TaskName || r.Task == in.block.owner
		if sameTask && fits(r.Service, in.ServiceName) && fits(c.Name, r.Check) {
			found = append(found, r)
		}
	}
	if len(found) == 0 {
		return result{}
	}
	return slices.MinFunc(found, func(a, b result) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Timestamp, b.Timestamp), cmp.Compare(a.Output, b.Output))
	})
}

func (e *entry) hasChecks() bool {
	return slices.ContainsFunc(e.blocks, func(b block) bool { return len(b.Checks) > 0 })
}

// nextResult returns when to read the results again: when the first check of a running instance
// can have run again.
func (e *entry) nextResult(now time.Time) time.Time {
	next := now.Add(lastServicesPause)
	for _, in := range e.instances {
		tasks := e.group.tasksOf(in.block)
		if e.state(in, tasks) != worker.Running {
			continue // the allocation changes before it runs again
		}
		_, restarted := e.restarts(tasks)
		for _, c := range in.block.Checks {
			r := e.resultOf(in, c)
			interval, pause := c.Interval, pauseUntilHealthy
			if r.Status == "pending" {
				interval /= 2 // Nomad waits so long before the first run
			} else if r.Status == "success" && r.Timestamp > restarted {
				interval, pause = interval+time.Second, pauseWhileHealthy
			}
			wait := min(time.Unix(r.Timestamp, 0).Add(interval).Sub(now), interval) // the clock may have gone back
			// A result is in time throughout its second.
			late := -wait - time.Second
			pause = max(pause, min(late/4, pauseWhileOverdue))
			if due := now.Add(max(wait, pause)); due.Before(next) {
				next = due
			}
		}
	}
	return next
}
