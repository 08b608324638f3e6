package regionwatch

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

const (
	contestCacheTime = 2 * time.Second // for how long a result is reused
	maxNamedContests = 10              // machines with an alarm of their own
)

// contestedMachine is a machine that runs in several regions.
type contestedMachine struct {
	id        string
	locations []string // REGION/WORKER of each copy, the lowest epoch first
}

// contestFinder finds machines that run in several regions at once. Regions cannot see
// that, as each knows only its own machines. It covers the apps that this router's clients
// watch. Safe for concurrent use.
type contestFinder struct {
	mu      sync.Mutex // held during the search, so that concurrent callers share its result
	foundAt time.Time
	found   []contestedMachine
}

func (c *contestFinder) list(watches *Set) []contestedMachine {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.foundAt) > contestCacheTime {
		c.found, c.foundAt = watches.findContests(), time.Now()
	}
	return c.found
}

// findContests returns the machines of the watched apps that are started in several regions, by the rules
// of package claim. Regions whose watch is not live have none. It decodes only machines whose id may occur
// more than once.
func (s *Set) findContests() (out []contestedMachine) {
	s.mu.Lock()
	watches := slices.Collect(maps.Values(s.watches))
	s.mu.Unlock()
	if len(watches) < 2 {
		return nil
	}
	twice := repeatedIDs(watches)
	if len(twice) == 0 {
		return nil
	}
	running := map[string][]claim.Row{}
	for _, h := range watches {
		h.eachLiveMachine(func(p packed.Machine) {
			if !twice[hashID(p)] {
				return
			}
			if m := p.Unpack(); m.GetCurrent() && claim.StateOf(m) == claim.Started {
				running[m.GetId()] = append(running[m.GetId()], claim.RowOf(h.name, m))
			}
		})
	}
	for _, id := range slices.Sorted(maps.Keys(running)) {
		if places := locationsOf(running[id]); places != nil {
			out = append(out, contestedMachine{id, places})
		}
	}
	return out
}

// locationsOf returns where the machine of some rows runs, or nil if that is in fewer than two regions.
// Two copies within one region raise an alarm there.
func locationsOf(rows []claim.Row) []string {
	shown := map[fleet.Region]bool{}
	epochs := map[string]uint64{}
	for _, v := range claim.Across(rows) {
		if v.Current {
			shown[v.Row.Location.Region] = true
			epochs[v.Row.Location.String()] = v.Row.Epoch
		}
	}
	if len(shown) < 2 {
		return nil
	}
	return claim.OldestFirst(epochs)
}

// Contested returns the number of machines that run in several regions.
func (s *Set) Contested() int { return len(s.contests.list(s)) }

// Alarms returns an alarm for each contested machine.
func (s *Set) Alarms() (out alarm.Findings) {
	all := s.contests.list(s)
	for _, one := range all[:min(len(all), maxNamedContests)] {
		out.Raise(alarm.MachineInRegions, alarm.Args{"machine": one.id, "workers": alarm.JoinNames(one.locations), "worker": one.locations[0], "other": one.locations[1]})
	}
	if more := len(all) - len(out); more > 0 {
		out.Raise(alarm.MoreInRegions, alarm.Args{"count": strconv.Itoa(more)})
	}
	return out
}

// repeatedIDs returns the hashes of the ids that several machines have.
func repeatedIDs(watches []*regionWatch) map[uint64]bool {
	var all []uint64
	for _, h := range watches {
		h.eachLiveMachine(func(m packed.Machine) { all = append(all, hashID(m)) })
	}
	slices.Sort(all)
	twice := map[uint64]bool{}
	for i := 1; i < len(all); i++ {
		if all[i] == all[i-1] {
			twice[all[i]] = true
		}
	}
	return twice
}

func hashID(m packed.Machine) uint64 {
	_, id := m.Name()
	return xxh3.HashString(string(id))
}
