// Package machineadmin holds the procedures behind 'firebreak machine'. It reads files of machines, writes
// long lists to a node, and finds, drains or destroys a machine in all regions.
//
// A list is checked completely before anything is sent. A result that may lack a region says so,
// with the exit code for a partial answer.
package machineadmin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// Machine is a machine as the commands print and parse it. state, why and
// health are the enum values of the API in lower case. resources and metadata
// are JSON objects. weight, tags, routes, home_only and last_resort are those in the metadata; in a
// file, they replace those.
type Machine struct {
	Worker     string          `json:"worker,omitempty"`
	ID         string          `json:"id"`
	App        string          `json:"app"`
	State      string          `json:"state"`
	Why        string          `json:"why,omitempty"`
	Services   []Service       `json:"services"`
	Addresses  []string        `json:"addresses"`
	Image      string          `json:"image,omitempty"`
	Resources  json.RawMessage `json:"resources,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	Health     string          `json:"health,omitempty"`
	Weight     *int            `json:"weight,omitempty"`
	Tags       []string        `json:"tags,omitempty"`
	Routes     []string        `json:"routes,omitempty"`
	HomeOnly   *bool           `json:"home_only,omitempty"`
	LastResort *bool           `json:"last_resort,omitempty"`

	*Derived // set in answers only
}

// Service is one port of a machine.
type Service struct {
	Name     string `json:"name,omitempty"`
	Port     uint32 `json:"port"`
	Protocol string `json:"protocol,omitempty"`
}

// Derived holds what a node knows about a machine in addition to its row.
type Derived struct {
	Region      string   `json:"region,omitempty"` // set if several regions were asked
	Epoch       uint64   `json:"epoch"`
	MovedTo     string   `json:"moved_to,omitempty"`
	HealthSince int64    `json:"health_since_unix_ms,omitempty"`
	Current     bool     `json:"current"`
	Routable    bool     `json:"routable"`
	Suspect     bool     `json:"suspect"`
	Expired     bool     `json:"expired,omitempty"`
	Unwritable  bool     `json:"unwritable,omitempty"`
	Draining    bool     `json:"draining,omitempty"`
	Contested   bool     `json:"contested"`
	Unconfirmed bool     `json:"unconfirmed"`
	WhyNot      []string `json:"why_not,omitempty"`
	Drained     bool     `json:"drained,omitempty"`
	Share       float64  `json:"share,omitempty"` // in percent; zero means no limit
	Release     string   `json:"release,omitempty"`
	DisplacedBy string   `json:"displaced_by,omitempty"`

	// From the metadata of a machine that a source lists.
	Source string `json:"source,omitempty"`
	Result string `json:"result,omitempty"` // of its last check
	Output string `json:"output,omitempty"` // of that check

	Terminating bool `json:"terminating,omitempty"`
	Asleep      bool `json:"asleep,omitempty"`
}

// FromProto converts a machine that a node has sent.
func FromProto(m *regionpb.Machine) Machine {
	traits := trait.Of(m.GetMetadata())
	out := Machine{
		Worker: m.GetWorker(), ID: m.GetId(), App: m.GetApp(), Image: m.GetImage(),
		State:    enumWord(m.GetState().String(), statePrefix),
		Why:      enumWord(m.GetWhy().String(), "END_WHY_"),
		Health:   enumWord(m.GetHealth().String(), healthPrefix),
		Services: []Service{}, Addresses: append([]string{}, m.GetAddresses()...),
		Resources: rawJSON(m.GetResources()), Metadata: rawJSON(m.GetMetadata()),
		Weight: traits.Weight, Tags: traits.Tags, Routes: traits.Routes, LastResort: traits.LastResort,
		Derived: &Derived{
			Epoch: m.GetEpoch(), MovedTo: m.GetMovedTo(), HealthSince: m.GetHealthSinceUnixMs(),
			Current: m.GetCurrent(), Routable: m.GetRoutable(), Suspect: m.GetSuspect(), Draining: m.GetDraining(),
			Contested: m.GetContested(), Unconfirmed: m.GetUnconfirmed(), WhyNot: m.GetWhyNot(),
			Drained: isDrained(m), DisplacedBy: m.GetDisplacedBy(), Expired: m.GetExpired(), Unwritable: m.GetUnwritable(),
			Share: shareOf(m), Release: trait.ReleaseOf(traits.Release, m.GetImage()),
			Source: traits.Source, Result: traits.Result, Output: traits.Output,
			Terminating: traits.Terminating && m.GetState() == regionpb.MachineState_MACHINE_STATE_STOPPING,
			Asleep:      claim.Sleeps(m),
		},
	}
	if traits.HomeOnly {
		out.HomeOnly = new(true)
	}
	for _, s := range m.GetServices() {
		out.Services = append(out.Services, Service{s.GetName(), s.GetPort(), s.GetProtocol()})
	}
	return out
}

// rawJSON returns s as JSON. If s is not valid JSON, it becomes a JSON string.
func rawJSON(s string) json.RawMessage {
	if s == "" {
		return nil
	}
	if json.Valid([]byte(s)) {
		return json.RawMessage(s)
	}
	b, _ := json.Marshal(s)
	return b
}

// Proto converts the machine to a message. It applies the same checks as the
// node.
func (m Machine) Proto() (*regionpb.Machine, error) {
	metadata, err := m.metadataWithTraits()
	if m.State == stateAsleep && err == nil {
		m.State = "stopping"
		metadata, err = trait.Edit(metadata, func(t *trait.Traits) { t.Asleep = true })
	}
	if err != nil {
		return nil, fmt.Errorf("machine %q: %w", m.ID, err)
	}
	out := &regionpb.Machine{
		Worker: m.Worker, Id: m.ID, App: m.App, Image: m.Image, Addresses: m.Addresses,
		Resources: string(m.Resources), Metadata: metadata,
	}
	if m.Why != "" {
		return nil, errors.New("the field 'why' cannot be published: it is set when a machine is withdrawn")
	}
	state, err := ParseState(cmp.Or(m.State, "started"))
	if err != nil {
		err = fmt.Errorf("%w, or %s for a stopped machine that can be woken", err, stateAsleep)
	}
	health, herr := parseEnum("health", m.Health, healthPrefix, regionpb.HealthStatus_value)
	if err := errors.Join(err, herr); err != nil {
		return nil, err
	}
	out.State, out.Health = state, regionpb.HealthStatus(health)
	for _, s := range m.Services {
		out.Services = append(out.Services, &regionpb.Service{Name: s.Name, Port: s.Port, Protocol: s.Protocol})
	}
	in, err := machine.Check(fleet.Worker(m.Worker), out)
	if err != nil {
		return nil, err
	}
	out.Addresses = in.Machine.Addresses // in the normalized form
	return out, nil
}

// stateAsleep is what people read and write for the state stopping with the trait Asleep.
const stateAsleep = "asleep"

// StateText returns the state as people read it.
func (m Machine) StateText() string {
	if m.Derived != nil && m.Asleep {
		return stateAsleep
	}
	return m.State
}

// Serves returns the addresses and ports as one text.
func (m Machine) Serves() string {
	ports := make([]string, len(m.Services))
	for i, s := range m.Services {
		ports[i] = strconv.FormatUint(uint64(s.Port), 10)
	}
	return strings.Join(m.Addresses, ",") + ":" + strings.Join(ports, ",")
}

// ParseService parses NAME=PORT/PROTOCOL. The name and the protocol are optional.
func ParseService(s string) (Service, error) {
	name, rest, ok := strings.Cut(s, "=")
	if !ok {
		name, rest = "", s
	}
	port, protocol, _ := strings.Cut(rest, "/")
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return Service{}, fmt.Errorf("port %q: want 80, 53/udp or http=80/tcp", s)
	}
	return Service{name, uint32(n), protocol}, nil
}

// The prefixes of the API's enum values.
const (
	statePrefix  = "MACHINE_STATE_"
	healthPrefix = "HEALTH_STATUS_"
)

// ParseState parses a state in lower case. An empty word is "unspecified".
func ParseState(word string) (regionpb.MachineState, error) {
	state, err := parseEnum("state", word, statePrefix, regionpb.MachineState_value)
	return regionpb.MachineState(state), err
}

// enumWord returns an enum value without its prefix in lower case, or "" for
// "unspecified".
func enumWord(s, prefix string) string {
	s = strings.ToLower(strings.TrimPrefix(s, prefix))
	if s == "unspecified" {
		return ""
	}
	return s
}

// parseEnum parses an enum value in lower case. An empty word is "unspecified".
func parseEnum(what, word, prefix string, values map[string]int32) (int32, error) {
	if word == "" {
		return 0, nil
	}
	v := values[prefix+strings.ToUpper(word)]
	if v != 0 && word == strings.ToLower(word) {
		return v, nil
	}
	var words []string
	for name, v := range values {
		w := enumWord(name, prefix)
		if v != 0 && w != "ended" { // only nodes write that
			words = append(words, w)
		}
	}
	slices.SortFunc(words, func(a, b string) int {
		return cmp.Compare(values[prefix+strings.ToUpper(a)], values[prefix+strings.ToUpper(b)])
	})
	return 0, fmt.Errorf("unknown %s %q: want one of %s", what, word, strings.Join(words, ", "))
}
