package alarm

// Alarm is one thing that an operator has to repair.
type Alarm struct {
	ID       string   `json:"id"` // stays the same while the alarm lasts, also if it gets worse
	Kind     Kind     `json:"kind"`
	Cause    Cause    `json:"cause"` // empty for a finding whose cause the table lacks
	Severity Severity `json:"severity"`
	Args     Args     `json:"args,omitempty"`

	Where  []string `json:"where"`            // regions as "region NAME", and processes by their NodePath
	Role   string   `json:"role,omitempty"`   // of its first place; empty for a region
	Region string   `json:"region,omitempty"` // of its first place

	AgeMS   int64 `json:"age_ms,omitempty"`        // how long it has lasted; zero if unknown
	SinceMS int64 `json:"since_unix_ms,omitempty"` // when it began, or was first seen
	Stale   bool  `json:"stale,omitempty"`         // its place does not answer, and had this alarm when it last did

	Title string `json:"title"` // a few words, and the places
	Text  string `json:"text"`  // what is wrong, and what that hurts
	Steps []Step `json:"steps"` // the remedy

	// Text and Steps again, for readers that want only text.
	What     string   `json:"what"`             // all of it as one paragraph
	Commands []string `json:"commands"`         // the commands that destroy nothing, as a shell takes them
	Danger   string   `json:"danger,omitempty"` // the end of What, with the steps that destroy something

	Follows string  `json:"follows,omitempty"` // ID of the root alarm that it follows from
	Effects []Alarm `json:"effects,omitempty"` // set by Lines; effects have no effects of their own
}

// SchemaName returns the type's name in the OpenAPI document. Generated clients depend on it.
func (Alarm) SchemaName() string { return "Trouble" }

// Uncovered reports whether a region or process is missing, so that answers are partial or
// the next failure does more harm.
func (a Alarm) Uncovered() bool {
	switch a.Kind {
	case RegionSilent, RegionUnknown, RegionUnreported, RegionStale, GlobalSilent, NodeSilent, RouterStarved:
		return true
	}
	return false
}

// cluster names the processes that an alarm is among: its region, or else its role.
func (a Alarm) cluster() string { return cluster(a.Role, a.Region) }

func cluster(role, region string) string {
	if region != "" {
		return regionPlace(region)
	}
	return role
}

func regionPlace(name string) string { return "region " + name }

// MemberPath returns a process's name as the commands leave and revoke take it. A region that is
// called like a role is marked as a region.
func MemberPath(role, region, name string) string {
	switch region {
	case "":
		return role + "/" + name
	case RoleGlobal, RoleRouter, RoleEdge, "client", "operator":
		return RoleRegion + "/" + NodePath(region, name)
	}
	return NodePath(region, name)
}

// NodePath returns a process's name as the flag --node takes it.
func NodePath(region, name string) string {
	if region == "" {
		return name
	}
	return region + "/" + name
}
