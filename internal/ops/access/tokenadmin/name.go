package tokenadmin

import (
	"errors"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

// roleOf returns the role that a word before a name stands for. An edge has a client's certificate.
func roleOf(word string) (identity.Role, bool) {
	role, ok := map[string]identity.Role{
		"global": identity.Global, "router": identity.Router, "edge": identity.Client,
		"client": identity.Client, "operator": identity.Operator,
	}[word]
	return role, ok
}

// pattern is a name as an operator types it.
type pattern struct {
	name  string
	ids   []identity.ID // what it may mean; empty for a bare name, which may mean any role and region
	typed string
}

// parsePattern reads NAME, REGION/NAME, ROLE/NAME, region/REGION/NAME, or the URI of an identity.
func parsePattern(fleetName, text string) (pattern, error) {
	var ids []identity.ID
	node := func(region, name string) identity.ID {
		return identity.ID{Fleet: fleetName, Role: identity.Node, Region: region, Name: name}
	}
	parts := strings.Split(text, "/")
	name := parts[len(parts)-1]
	err := fleet.Worker(name).Check()
	switch id, errURI := identity.Parse(text); {
	case errURI == nil && id.Fleet == fleetName:
		ids = append(ids, identity.NewHolder(id, "").ID)
	case len(parts) == 3 && parts[0] == alarm.RoleRegion:
		ids = append(ids, node(parts[1], name))
	case len(parts) == 2:
		if role, ok := roleOf(parts[0]); ok {
			ids = append(ids, identity.ID{Fleet: fleetName, Role: role, Name: name})
		}
		ids = append(ids, node(parts[0], name))
	case len(parts) > 1:
		err = errors.New("want NAME, REGION/NAME or ROLE/NAME")
	}
	if err == nil && len(ids) > 0 {
		err = ids[0].Check()
	}
	if err != nil {
		return pattern{}, exit.With(exit.Usage, err)
	}
	return pattern{name, ids, text}, nil
}

// choose returns the one identity among the known that the pattern means; false if there is none.
func (p pattern) choose(known []identity.ID) (identity.ID, bool, error) {
	var found []identity.ID
	for _, id := range known {
		if id.Name == p.name && (len(p.ids) == 0 || slices.Contains(p.ids, id)) && !slices.Contains(found, id) {
			found = append(found, id)
		}
	}
	switch len(found) {
	case 0:
		return identity.ID{}, false, nil
	case 1:
		return found[0], true, nil
	}
	var names []string
	for _, id := range found {
		name := statussurvey.Path(id)
		if len(p.ids) > 0 && id.Role != identity.Node { // the short form is what was typed
			name = id.String()
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return identity.ID{}, false, exit.Usagef("%s is ambiguous: give one of %s", p.typed, strings.Join(names, ", "))
}

// callerPath returns the name of an identity that may be no process, as revoke accepts it.
func callerPath(id identity.ID) string {
	return alarm.MemberPath(id.Role.String(), id.Region, id.Name)
}

// isCaller reports whether the pattern names an operator, or a client that need not be an edge.
func (p pattern) isCaller() bool {
	if len(p.ids) == 0 || strings.HasPrefix(p.typed, "edge/") {
		return false
	}
	return p.ids[0].Role == identity.Operator || p.ids[0].Role == identity.Client
}
