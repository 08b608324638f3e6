package statussurvey

import (
	"context"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Headline returns the first line of status. It names the drained regions. If only one node was asked, the line says so.
func (s Survey) Headline() string {
	if routers := s.silentRouters(); len(routers) > 0 {
		return "Router not answering: " + alarm.JoinNames(routers) + ". The rest of the fleet is unknown: ask a node with --node or --socket."
	}
	line := alarm.Headline(s.Alarms, s.Warnings)
	if err := s.Err(); err != nil && line == alarm.Calm {
		line = "Not all is well: " + err.Error() + "."
	}
	if drained := s.DrainedRegions(); len(drained) > 0 {
		line += " Drained: region " + strings.Join(drained, ", region ") + "."
	}
	if s.only == "" {
		return line
	}
	line += " This covers only " + s.only + ", not the fleet."
	switch s.globals {
	case regionpb.GlobalContact_GLOBAL_CONTACT_ANSWERS:
		line += " A global node answers it."
	case regionpb.GlobalContact_GLOBAL_CONTACT_NO_ADDRESS:
		line += " It has the address of no global node."
	}
	return line
}

// silentRouters returns the routers if the survey has found nothing but their silence.
func (s Survey) silentRouters() (names []string) {
	if len(s.Alarms) == 0 || s.Alarms[0].Kind != alarm.NodeSilent {
		return nil
	}
	for _, p := range s.Processes {
		if p.Role != alarm.RoleRouter || p.Answers {
			return nil
		}
		names = append(names, p.Name)
	}
	return names
}

// addScope notes that the survey covers only one node. It lets a region node try the global nodes.
func (s *Survey) addScope(ctx context.Context, c *client.Client, at client.Endpoint) {
	i := slices.IndexFunc(s.Processes, func(p Process) bool { return p.Answers && !p.Unasked })
	if i < 0 {
		return
	}
	node := s.Processes[i]
	s.only = alarm.NodePath(node.Region, node.Name)
	if node.Role != alarm.RoleRegion {
		return
	}
	var reply *regionpb.StatusResponse // without an answer, the contact stays unknown
	_ = c.Ask(ctx, client.Region, at, client.RegionStatus(&regionpb.StatusRequest{TryGlobals: true}, &reply))
	s.globals = reply.GetGlobalContact()
	switch s.globals {
	case regionpb.GlobalContact_GLOBAL_CONTACT_REFUSED:
		s.Alarms = alarm.BlameRefusal(s.Alarms, alarm.Process{Role: node.Role, Region: node.Region, Name: node.Name, Joined: node.Joined})
	case regionpb.GlobalContact_GLOBAL_CONTACT_NO_ANSWER:
		s.Warnings = slices.Insert(s.Warnings, 0, alarm.New(alarm.GlobalsUnreached, []string{s.only}, nil))
	}
}
