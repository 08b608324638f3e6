package nomad

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/consulnomad"
)

// describe returns the allocation's registrations, sorted.
func (e *entry) describe() []consulnomad.Registration {
	var all []consulnomad.Registration
	for _, id := range slices.Sorted(maps.Keys(e.instances)) {
		in := e.instances[id]
		r := consulnomad.Registration{
			ID: e.machineID(in), Name: in.ServiceName, Address: in.Address, Ports: consulnomad.Port(in.Port),
			Tags: in.Tags, Weights: in.block.Weights, Checks: e.checks(in), Local: true,
		}
		r.Meta, r.Warning = e.metaOf(in.block, in.service)
		if len(r.Ports) > 0 {
			r.Ports[0].Name, r.Rival = e.portName(in)
		}
		if e.Namespace != "default" {
			r.Name += "-" + e.Namespace
		}
		if strings.Contains(r.Name, "-") { // another name in another namespace could give the same
			r.Origin = in.ServiceName + "." + e.Namespace
		}
		tasks := e.group.tasksOf(in.block)
		if len(tasks) == 1 {
			r.Image, _ = tasks[0].Config.Image.(string)
		}
		if settings, _ := consulnomad.Preview(r.Meta, r.Tags); len(r.Checks) == 0 && settings.Check.Kind == "" {
			r.State = e.stateOf(tasks)
			r.Boot = e.bootOf(tasks)
		}
		if in.deregistered {
			r.State = worker.Stopping
		} else if e.DesiredStatus != "run" && r.State == worker.Running {
			r.State = worker.Terminating // so a group's shutdown_delay drains the services of its tasks too
		}
		all = append(all, r)
	}
	return all
}

// machineID returns the service's name with the short id of the allocation.
// If several blocks have that name, the block's task and port follow.
func (e *entry) machineID(in instance) string {
	id := in.ServiceName + "-" + e.shortID()
	isTwin := func(b block) bool { return b.key() != in.block.key() && fits(b.Name, in.ServiceName) }
	if slices.ContainsFunc(e.blocks, isTwin) {
		id += "-" + in.block.owner + "-" + in.block.PortLabel
	}
	return id
}

// portName returns the name of an instance's port, which its meta may override. That is "http",
// unless another port of the same app has a better claim to this name: then it is the port's label.
// If no port has such a claim, rival is the label of another. The job decides this rather than the
// registrations, which do not all appear at once.
func (e *entry) portName(in instance) (name, rival string) {
	mine, _ := e.settingsOf(in.block, in.service)
	if mine.Services[0].Name != "" || consulnomad.IsDefaultPort(in.block.PortLabel) {
		return consulnomad.DefaultPort, ""
	}
	for _, b := range e.blocks {
		if b.PortLabel == "" || b.PortLabel == in.block.PortLabel || !fits(e.expand(b.Name, b, in.service), in.ServiceName) {
			continue
		}
		other, published := e.settingsOf(b, in.service)
		switch given := other.Services[0].Name; {
		case !published || other.App != mine.App:
		case consulnomad.IsDefaultPort(cmp.Or(given, b.PortLabel)):
			return e.expand(in.block.PortLabel, in.block, in.service), ""
		case given == "":
			rival = b.PortLabel
		}
	}
	return consulnomad.DefaultPort, rival
}

func (e *entry) settingsOf(b block, s service) (_ worker.Machine, published bool) {
	meta, _ := e.metaOf(b, s)
	tags := slices.Clone(b.Tags)
	if e.DeploymentStatus.Canary && len(b.CanaryTags) > 0 {
		tags = slices.Clone(b.CanaryTags)
	}
	for i, tag := range tags {
		// Nomad fills in every variable of a tag. One that is unknown here stands for itself.
		tags[i] = strings.ReplaceAll(e.expand(tag, b, s), "${", "{")
	}
	return consulnomad.Preview(meta, tags)
}

// stateOf returns the state of a service without a check. Nomad registers a group's services before
// its tasks run.
func (e *entry) stateOf(tasks []task) worker.State {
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

// bootOf returns how often the tasks were restarted, or "" if they never were.
func (e *entry) bootOf(tasks []task) string {
	restarts := 0
	for _, t := range tasks {
		restarts += e.TaskStates[t.Name].Restarts
	}
	if restarts == 0 {
		return ""
	}
	return strconv.Itoa(restarts)
}

// checks returns the checks of an instance. A readiness check counts like any other: it decides
// about traffic.
func (e *entry) checks(in instance) []consulnomad.Check {
	var checks []consulnomad.Check
	for _, c := range in.block.Checks {
		r := e.resultOf(in, c)
		check := consulnomad.Check{Name: cmp.Or(r.Check, c.Name), Health: worker.Failing, Output: r.Output}
		if r.StatusCode != 0 {
			check.Output = fmt.Sprintf("HTTP %d: %s", r.StatusCode, r.Output)
		}
		switch r.Status {
		case "", "pending":
			check.Health, check.Output = worker.Pending, ""
		case "success":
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

// nextResult returns when to read the results again: when the first check of a registered instance
// can have run again.
func (e *entry) nextResult(now time.Time) time.Time {
	next := now.Add(lastServicesPause)
	for _, in := range e.instances {
		if in.deregistered {
			continue // the results are read whenever the registrations are
		}
		for _, c := range in.block.Checks {
			r := e.resultOf(in, c)
			interval, pause := c.Interval, pauseUntilHealthy
			if r.Status == "pending" {
				interval /= 2 // Nomad waits so long before the first run
			} else if r.Status == "success" {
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
