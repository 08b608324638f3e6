package core

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// removals ties the machines of each region to the region's last removal. So a catalog that has missed
// both the removal and the return of a region still forgets its machines. A reseed changes no number.
type removals struct {
	numbers map[string]int64 // by region, as in RegionList.removals
	restart bool             // see TakeRestart
}

// setRemovals forgets the machines of each region whose number has risen. The first number of a region
// proves nothing.
func (c *Core) setRemovals(numbers map[string]int64) {
	if c.removals.numbers == nil {
		c.removals.numbers = map[string]int64{}
	}
	for _, region := range slices.Sorted(maps.Keys(numbers)) {
		before, known := c.removals.numbers[region]
		c.removals.numbers[region] = max(before, numbers[region])
		switch {
		case !known || numbers[region] <= before:
		case region == c.Place.Home:
			c.emptyHome()
		default:
			c.emptyRegion(region)
		}
	}
}

// emptyRegion removes the machines of a foreign region, unless the region itself has just listed them. Its
// state does not prove that: a region that was added again counts as live until its first report.
func (c *Core) emptyRegion(region string) {
	for name, a := range c.apps { // in any order
		if p := a.parts[region]; p != nil && len(p.claims) > 0 && !(p.synced && p.staleSince.IsZero()) {
			c.removals.restart = c.removals.restart || p.listed || p.position != nil
			delete(a.parts, region)
			c.dirty[name] = struct{}{}
		}
	}
}

// emptyHome is emptyRegion for the home.
func (c *Core) emptyHome() {
	h := &c.home
	for name, ha := range h.apps { // in any order
		if h.nodeIsSourceOf(ha) || ha.routerIsCurrent() && ha.subscribed {
			continue
		}
		for _, cl := range ha.served.claims {
			ha.machine(cl.key())
			c.removals.restart = c.removals.restart || ha.told.listed || ha.told.position != nil
		}
		for key, m := range ha.machines { // in any order
			m.queue = nil
			m.routed = ""
			m.latest = fromRouter
			c.serve(name, ha, key, "")
		}
		ha.told.position = nil
		h.due[name] = struct{}{}
	}
}

// TakeRestart reports whether the caller must end the streams of the router and open new ones. The router
// assumes that the catalog has machines which it has just forgotten.
func (c *Core) TakeRestart() bool {
	restart := c.removals.restart
	c.removals.restart = false
	return restart
}

// removalMark begins the id of a record that has its region's number in the last-good file. The record
// has the form of a claim without a worker, flags, addresses or services.
const removalMark = "removal "

// markRemoval moves a region's number from unsaved to the marks of a part, unless an earlier part has it.
func markRemoval(marks []string, region string, unsaved map[string]int64) []string {
	number, ok := unsaved[region]
	if !ok {
		return marks
	}
	delete(unsaved, region)
	return append(marks, keyOfNames("", removalMark+strconv.FormatInt(number, 10))+"\x00\x00\x00")
}

// takeRemoval moves the region's number from a part of the file to numbers, if the part has it.
func (p *part) takeRemoval(region string, numbers map[string]int64) {
	if len(p.claims) == 0 {
		return
	}
	f := fields(p.claims[0].data)
	worker := f.string()
	text, isMark := strings.CutPrefix(f.string(), removalMark)
	if number, err := strconv.ParseInt(text, 10, 64); worker == "" && isMark && err == nil {
		numbers[region] = number
		p.claims = p.claims[1:]
	}
}
