package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	rules "github.com/firebreak-dev/firebreak/region/machine"
)

// machine is a machine as the commands print and parse it. state, why and
// health are the enum values of the API in lower case. resources and metadata
// are JSON objects.
type machine struct {
	Worker    string          `json:"worker,omitempty"`
	ID        string          `json:"id"`
	App       string          `json:"app"`
	State     string          `json:"state"`
	Why       string          `json:"why,omitempty"`
	Services  []service       `json:"services"`
	Addresses []string        `json:"addresses"`
	Image     string          `json:"image,omitempty"`
	Resources json.RawMessage `json:"resources,omitempty"`
	Metadata  json.RawMessage `json:"metadata,omitempty"`
	Health    string          `json:"health,omitempty"`

	*Derived // set in answers only
}

type service struct {
	Name     string `json:"name,omitempty"`
	Port     uint32 `json:"port"`
	Protocol string `json:"protocol,omitempty"`
}

// Derived holds what a node knows about a machine in addition to its row.
type Derived struct {
	Region      string   `json:"region,omitempty"` // set if several regions were asked
	Epoch       uint64   `json:"epoch"`
	Grant       uint64   `json:"grant,omitempty"`
	MovedTo     string   `json:"moved_to,omitempty"`
	HealthSince int64    `json:"health_since_unix_ms,omitempty"`
	Current     bool     `json:"current"`
	Routable    bool     `json:"routable"`
	Suspect     bool     `json:"suspect"`
	Draining    bool     `json:"draining,omitempty"`
	Contested   bool     `json:"contested"`
	Unconfirmed bool     `json:"unconfirmed"`
	WhyNot      []string `json:"why_not,omitempty"`
}

func fromMachine(m *regionpb.Machine) machine {
	out := machine{
		Worker: m.GetWorker(), ID: m.GetId(), App: m.GetApp(), Image: m.GetImage(),
		State: enumWord(m.GetState().String(), "MACHINE_STATE_"), Why: enumWord(m.GetWhy().String(), "END_WHY_"),
		Health: enumWord(m.GetHealth().String(), "HEALTH_STATUS_"), Services: []service{}, Addresses: append([]string{}, m.GetAddresses()...),
		Derived: &Derived{
			Epoch: m.GetEpoch(), Grant: m.GetGrant(), MovedTo: m.GetMovedTo(), HealthSince: m.GetHealthSinceUnixMs(),
			Current: m.GetCurrent(), Routable: m.GetRoutable(), Suspect: m.GetSuspect(), Draining: m.GetDraining(), Contested: m.GetContested(),
			Unconfirmed: m.GetUnconfirmed(), WhyNot: m.GetWhyNot(),
		},
	}
	for _, s := range m.GetServices() {
		out.Services = append(out.Services, service{s.GetName(), s.GetPort(), s.GetProtocol()})
	}
	out.Resources, out.Metadata = rawJSON(m.GetResources()), rawJSON(m.GetMetadata())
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

// enumWord returns an enum value without its prefix in lower case, or "" for
// "unspecified".
func enumWord(s, prefix string) string {
	s = strings.ToLower(strings.TrimPrefix(s, prefix))
	if s == "unspecified" {
		return ""
	}
	return s
}

// proto converts the machine to a message. It applies the same checks as the
// node.
func (m machine) proto() (*regionpb.Machine, error) {
	out := &regionpb.Machine{
		Worker: m.Worker, Id: m.ID, App: m.App, Image: m.Image, Addresses: m.Addresses,
		Resources: string(m.Resources), Metadata: string(m.Metadata),
	}
	if m.State == "" {
		m.State = "started"
	}
	if m.Why != "" {
		return nil, errors.New("why: an end is written by withdraw")
	}
	state, err := parseEnum("state", m.State, "MACHINE_STATE_", regionpb.MachineState_value)
	health, herr := parseEnum("health", m.Health, "HEALTH_STATUS_", regionpb.HealthStatus_value)
	if err := errors.Join(err, herr); err != nil {
		return nil, err
	}
	out.State, out.Health = regionpb.MachineState(state), regionpb.HealthStatus(health)
	for _, s := range m.Services {
		out.Services = append(out.Services, &regionpb.Service{Name: s.Name, Port: s.Port, Protocol: s.Protocol})
	}
	in, err := rules.Check(fleet.Worker(m.Worker), out)
	if err != nil {
		return nil, err
	}
	out.Addresses = in.Machine.Addresses // in the normalized form
	return out, nil
}

// parseEnum parses an enum value in lower case. An empty word is "unspecified".
func parseEnum(what, word, prefix string, values map[string]int32) (int32, error) {
	if word == "" {
		return 0, nil
	}
	if v, ok := values[prefix+strings.ToUpper(word)]; ok && v != 0 && word == strings.ToLower(word) {
		return v, nil
	}
	var words []string
	for name, v := range values {
		if w := strings.ToLower(strings.TrimPrefix(name, prefix)); v != 0 && w != "moved" && w != "ended" { // only nodes write these
			words = append(words, w)
		}
	}
	slices.SortFunc(words, func(a, b string) int {
		return cmp.Compare(values[prefix+strings.ToUpper(a)], values[prefix+strings.ToUpper(b)])
	})
	return 0, fmt.Errorf("%s %q is not known: want one of %s", what, word, strings.Join(words, ", "))
}
