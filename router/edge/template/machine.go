package template

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// machinePartOf returns a machine as a part. Its state is not content: a template that fails for a
// state has a mistake, and no machine is to blame.
func machinePartOf(e *catalog.Endpoint) part {
	content := binary.AppendUvarint(make([]byte, 0, 256), uint64(e.Weight))
	for _, text := range slices.Concat(e.Addresses, e.Tags, []string{e.Metadata}) {
		content = append(append(content, text...), 0)
	}
	for _, s := range e.Services {
		content = append(append(content, s.Name...), 0)
		content = append(append(content, s.Protocol...), 0)
		content = binary.AppendUvarint(content, uint64(s.Port))
	}
	return part{kind: machinePart, app: e.App, name: e.Region + "/" + e.Worker + "/" + e.Machine, content: strconv.FormatUint(xxh3.Hash(content), 16)}
}

// anyVersion returns what all versions of a part have in common.
func (p part) anyVersion() part {
	p.content = ""
	return p
}

// show notes that a rendering has used a machine. A candidate that no pool selects proves nothing.
func (s *snapshot) show(e *catalog.Endpoint) {
	p := machinePartOf(e)
	s.parts[p] = true
	s.machines[p.anyVersion()] = e
}

// candidates returns the machines of an app without the rejected ones. The version in the proxy's files
// stands in for a rejected machine, with the new state, as long as the machine has all its old sockets.
func (s *snapshot) candidates(all []catalog.Endpoint) []catalog.Endpoint {
	if len(s.rejected) == 0 {
		return all
	}
	out := make([]catalog.Endpoint, 0, len(all))
	for _, e := range all {
		if p := machinePartOf(&e); s.rejected[p] != nil {
			s.parts[p] = true
			old := s.before[p.anyVersion()]
			if old == nil || !containsAll(e.Addresses, old.Addresses) || !containsAll(e.Services, old.Services) {
				continue
			}
			e.Addresses = old.Addresses
			e.Services = old.Services
			e.Metadata = old.Metadata
			e.Tags = old.Tags
			e.Weight = old.Weight
		}
		out = append(out, e)
	}
	return out
}

func containsAll[T comparable](list, wanted []T) bool {
	return !slices.ContainsFunc(wanted, func(v T) bool { return !slices.Contains(list, v) })
}

// keptBack returns the regions of an app's machines that the files lack, because the proxy refuses them. The
// empty region says that it refuses the whole app.
func (s *snapshot) keptBack(app string) map[string]bool {
	regions := map[string]bool{}
	for p := range s.rejected {
		switch {
		case p.app != app:
		case p.kind == appPart:
			regions[""] = true
		default:
			region, _, _ := strings.Cut(p.name, "/")
			regions[region] = true
		}
	}
	return regions
}

// refusedMachines returns the alarm about the rejected machines, or nil. It names the first one that
// has failed alone, because a search that ran out of tries may have left good ones out too.
func (h *partHistory) refusedMachines() error {
	machines := slices.DeleteFunc(sortedParts(h.rejected), func(p part) bool { return p.kind != machinePart })
	if len(machines) == 0 {
		return nil
	}
	first := machines[max(0, slices.IndexFunc(machines, func(p part) bool { return h.rejected[p].alone }))]
	more := ""
	if len(machines) > 1 {
		more = fmt.Sprintf(" and %d more", len(machines)-1)
	}
	return fmt.Errorf("the new version of machine %s of app %s%s; fix the machine or the template: %w",
		first.machineName(), first.app, more, h.rejected[first].err)
}

// machineName returns REGION/WORKER/ID. The id may be any text, so it is escaped.
func (p part) machineName() string {
	words := strings.SplitN(p.name, "/", 3)
	return fmt.Sprintf("%s/%s/%v", words[0], words[1], Text(words[2]))
}
