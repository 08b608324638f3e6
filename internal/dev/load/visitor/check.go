package visitor

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// CheckCatalog checks the endpoints of every app in one catalog. With a home, the machines of other
// regions need only be candidates.
func CheckCatalog(l *devfleet.Look, check string, from Catalog, home fleet.Region) devfleet.Check {
	var differs []string
	routable := l.Truth.Routable()
	want := map[fleet.App]devfleet.Snapshot{}
	for _, m := range routable {
		want[m.App] = append(want[m.App], m)
	}
	for _, app := range l.Apps {
		from.Watch(string(app)) // one that is watched already stays so
		view, ok := from.Lookup(string(app))
		if !ok {
			differs = append(differs, fmt.Sprintf("app %s is not in the catalog yet", app))
			continue
		}
		var got []devfleet.Machine
		for _, e := range slices.Concat(view.Endpoints, reserves(view, home)) {
			if e.Failing {
				continue // offered because there is no better one
			}
			got = append(got, devfleet.MachineOf(e))
			if e.Suspect || e.Contested {
				differs = append(differs, fmt.Sprintf("app %s: %s is suspect or contested", app, name(e)))
			}
		}
		if d := want[app].Diff(got); d != "" {
			differs = append(differs, fmt.Sprintf("app %s: %s", app, d))
		}
		if len(want[app]) > 0 && len(view.Endpoints) == 0 {
			differs = append(differs, fmt.Sprintf("app %s has no endpoint", app))
		}
		if !view.Complete && (view.Idle == 0 || len(view.Endpoints) > 0) && !l.IsBraked(app) {
			differs = append(differs, fmt.Sprintf("the catalog's view of app %s is incomplete", app))
		}
	}
	return devfleet.NewCheck(check, differs, fmt.Sprintf("%d endpoints of %d apps", len(routable), len(l.Apps)))
}

// Check checks that no request went to a wrong machine, or to one that had stopped long
// before. Broken says that there were faults: edges then use what they knew before, so
// such requests are no error. No fault excuses an answer of the wrong app.
func (t *Tally) Check(broken bool) devfleet.Check {
	const name = "edge requests"
	c := t.Report()
	if c.Requests == 0 {
		return devfleet.NewCheck(name, nil, "no requests were sent, so none were checked")
	}
	said := fmt.Sprintf("%d sent; %d went to the wrong machine, %d to stopped machines; %d retries", c.Requests, c.WrongMachine, c.StoppedMachine, c.Retries)
	if c.LostEdge > 0 {
		said += fmt.Sprintf("; %d failed at hung or crashed edges", c.LostEdge)
	}
	if c.WrongApp > 0 {
		said += fmt.Sprintf("; %d reached the wrong app", c.WrongApp)
	}
	if allowed := c.Errors - c.LostEdge - c.WrongApp; allowed > 0 {
		said += fmt.Sprintf("; %d failed (allowed, because a machine may stop during a request)", allowed)
	}
	if c.Failure != "" {
		said += "; first failure: " + c.Failure
	}
	if c.WrongApp == 0 && (broken || c.WrongMachine == 0 && c.StoppedMachine == 0) {
		return devfleet.NewCheck(name, nil, said)
	}
	return devfleet.NewCheck(name, append([]string{said}, c.Mistakes...), "")
}
