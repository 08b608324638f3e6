package region

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// maxStatusesBytes limits the statuses of the other nodes in one answer. The rest of a message
// is for the node's own status, which lists all members.
const maxStatusesBytes = rpc.MaxMessage * 3 / 4

// fitStatuses shortens the largest statuses if all together are too large for one answer. That
// happens when every node of a large region has many troubles.
func fitStatuses(all []*regionv1.StatusResponse) {
	total := 0
	for _, s := range all {
		total += proto.Size(s)
	}
	if total <= maxStatusesBytes {
		return
	}
	for _, s := range all {
		for size, before := proto.Size(s), 0; size > maxStatusesBytes/len(all) && size != before; size, before = proto.Size(s), size {
			halveLists(s)
		}
	}
}

// halveLists drops half of each list of a status, and keeps at least one element of each.
func halveLists(s *regionv1.StatusResponse) {
	s.Alarms, s.AlarmKinds = firstHalf(s.Alarms), firstHalf(s.AlarmKinds)
	f := s.GetFacts()
	if f == nil {
		return
	}
	f.Alarms, f.Callers, f.Actions = firstHalf(f.Alarms), firstHalf(f.Callers), f.Actions[len(f.Actions)/2:] // the latest actions are last
	deaths := f.GetGossip().GetDeaths()
	fewestFirst := slices.SortedFunc(maps.Keys(deaths), func(a, b string) int { return int(deaths[a]) - int(deaths[b]) })
	for _, peer := range fewestFirst[:len(deaths)/2] {
		delete(deaths, peer)
	}
}

func firstHalf[T any](list []T) []T { return list[:(len(list)+1)/2] }
