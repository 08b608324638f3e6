package history

import "cmp"

// class names the changes that share one budget.
// Its names are part of the file format.
type class string

// classes has the class of each value of Change.What. It is constant.
var classes = map[string]class{
	"alarm": "troubles", "region": "troubles", "action": "actions", "router": "starts", "node": "nodes", "app": "apps", "apps": "apps", "spill": "apps",
	"warning": "warnings",
}

// perApp is the class of the changes that have Change.App.
const perApp class = "per-app"

// class returns "" for an unknown type of change.
func (c *Change) class() class {
	if c.App != "" {
		return perApp
	}
	return classes[c.What]
}

// budgets has the bytes that the lines of each class may take. It is constant.
var budgets = map[class]int{"troubles": 4 << 20, "actions": 2 << 20, "starts": 256 << 10, "nodes": 1 << 20, "apps": 4 << 20, "warnings": 1 << 20, perApp: 2 << 20}

// pool keeps the changes of one class within a budget. An owner loses changes only while no
// other owner uses more, so a noisy one pushes out only its own.
type pool struct {
	budget int
	size   int               // of all shares
	shares map[string]*share // by owner; none is empty
}

// share has the changes of one owner.
type share struct {
	size    int
	entries []entry // by rising number
}

type entry struct {
	*Change
	size int
}

// owner returns the app, the region, or else the process, whose share pays for a change. An action
// counts for the process that reported it: a region cannot push out what was done to it
// through a global node.
func (c *Change) owner() string {
	if c.What == "action" {
		return RegionOf(c.Name)
	}
	return cmp.Or(c.App, c.Region, c.Name)
}

// add adds a change. It returns the time of the newest change that it pushed out, or zero.
func (p *pool) add(c *Change, size int) (droppedMS int64) {
	s := p.shares[c.owner()]
	if s == nil {
		s = &share{}
		p.shares[c.owner()] = s
	}
	s.entries = append(s.entries, entry{c, size})
	s.size += size
	p.size += size
	for p.size > p.budget {
		droppedMS = max(droppedMS, p.dropOldest(p.largest()).AtMS)
	}
	return droppedMS
}

// largest returns the owner that uses the most; of equal ones, that with the oldest change.
func (p *pool) largest() (owner string) {
	var most *share
	for name, s := range p.shares {
		if most == nil || s.size > most.size || s.size == most.size && s.entries[0].Number < most.entries[0].Number {
			owner, most = name, s
		}
	}
	return owner
}

func (p *pool) dropOldest(owner string) *Change {
	s := p.shares[owner]
	oldest := s.entries[0]
	s.entries[0] = entry{} // frees the change
	s.entries = s.entries[1:]
	s.size -= oldest.size
	p.size -= oldest.size
	if len(s.entries) == 0 {
		delete(p.shares, owner)
	}
	return oldest.Change
}

// expire removes the changes from before a time.
func (p *pool) expire(limitMS int64) {
	for owner, s := range p.shares {
		for len(s.entries) > 0 && s.entries[0].AtMS < limitMS {
			p.dropOldest(owner)
		}
	}
}
