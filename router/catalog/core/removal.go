package core

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// setRemovals takes the numbers of RegionList.removals, and forgets the machines of each region whose number
// has risen. So a catalog that has missed both the removal and the return of a region still forgets them.
// The first number of a region proves nothing, and a reseed changes none.
func (c *Core) setRemovals(numbers map[string]int64) {
	for _, region := range slices.Sorted(maps.Keys(numbers)) {
		before, known := c.removals[region]
		c.removals[region] = max(before, numbers[region])
		if known && numbers[region] > before {
			c.emptyRegion(region)
		}
	}
}

// emptyRegion removes the machines of a region, unless the region itself has just listed them. Its
// state does not prove that: a region that was added again counts as live until its first report.
func (c *Core) emptyRegion(region string) {
	for _, name := range c.Apps() {
		p := c.apps[name].parts[region]
		if p == nil || len(p.claims) == 0 {
			continue
		}
		s := c.storeOf(name, region)
		switch {
		case s.Source().Ready:
			continue
		case s.followsNode():
			c.Home.node.relists = true
		case p.listed:
			c.restart = true
		}
		s.drop(true)
	}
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
