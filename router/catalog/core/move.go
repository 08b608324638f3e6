package core

import (
	"encoding/binary"
	"maps"
	"slices"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	fleetclaim "github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A router compares the copies of a machine in the foreign regions. The home's machines come from a node,
// which knows no other region, so the catalog compares them with the foreign ones.

// appendMove appends the record that says which copies a machine hides, and which one hides it. b must
// end with the machine's key, and does so again.
func appendMove(b []byte, key string, m *regionv1.Machine) []byte {
	if m.GetEpoch() <= 1 && m.GetMovedTo() == "" {
		return b
	}
	started := fleetclaim.StateOf(m) == fleetclaim.Started
	b = appendStrings(binary.AppendUvarint(b, flagMove), []string{strconv.FormatUint(m.GetEpoch(), 10), m.GetMovedTo(), strconv.FormatBool(started)})
	return append(append(b, 0), key...) // no services
}

func (c claim) id() string { return string(c.name().ID) }

// row returns a claim as package claim compares it.
func (c claim) row(region string) fleetclaim.Row {
	flags, _ := c.machine()
	row := fleetclaim.Row{
		Location: fleetclaim.Location{Region: fleet.Region(region), Worker: c.name().Worker},
		State:    fleetclaim.Starting, Epoch: 1, Hidden: !c.isCurrent(), Contested: flags&flagContested != 0,
	}
	started := flags&(flagRoutable|flagFailing) != 0 && flags&flagTerminating == 0
	if list, _, found := c.cut(flagMove); found {
		if move := list.strings(nil); len(move) == 3 {
			row.Epoch, _ = strconv.ParseUint(move[0], 10, 64) // zero hides nothing
			row.MovedTo = move[1]
			started = move[2] == "true"
		}
	}
	if started {
		row.State = fleetclaim.Started
	}
	return row
}

// resolveMoves returns the parts of an app, without the copies that have moved to or from the home, and
// with a mark on those that run in two places. It modifies no part.
func resolveMoves(parts map[string]*part, home string) map[string]*part {
	ids := idsAtHomeAndAbroad(parts, parts[home])
	if len(ids) == 0 {
		return parts
	}
	out := map[string]*part{}
	copies := map[string][]*claim{}
	rows := map[string][]fleetclaim.Row{}
	for _, region := range slices.Sorted(maps.Keys(parts)) {
		p := &part{claims: slices.Clone(parts[region].claims)}
		out[region] = p
		for i, cl := range p.claims {
			if id := cl.id(); ids[id] {
				copies[id] = append(copies[id], &p.claims[i])
				rows[id] = append(rows[id], cl.row(region))
			}
		}
	}
	for id, claims := range copies { // in any order
		for i, v := range fleetclaim.Across(rows[id]) {
			if !v.Current {
				claims[i].data = claims[i].key() + "\x00\x00\x00" // no flags, addresses or services
			} else if v.Contested {
				flags, _ := claims[i].machine()
				claims[i].data = claims[i].withFlags(flags | flagContested)
			}
		}
	}
	return out
}

// idsAtHomeAndAbroad returns the ids of the app's machines that the home shares with another region.
func idsAtHomeAndAbroad(parts map[string]*part, home *part) (shared map[string]bool) {
	if home == nil || len(parts) == 1 {
		return nil
	}
	few := []*part{home}
	many := slices.DeleteFunc(slices.Collect(maps.Values(parts)), func(p *part) bool { return p == home })
	if countClaims(few) > countClaims(many) {
		few, many = many, few
	}
	ids := make(map[string]bool, countClaims(few))
	for _, p := range few {
		for _, cl := range p.claims {
			ids[cl.id()] = true
		}
	}
	for _, p := range many {
		for _, cl := range p.claims {
			if id := cl.id(); ids[id] {
				if shared == nil {
					shared = map[string]bool{}
				}
				shared[id] = true
			}
		}
	}
	return shared
}

func countClaims(parts []*part) (n int) {
	for _, p := range parts {
		n += len(p.claims)
	}
	return n
}
