package template

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// maxWeight is the largest weight that every proxy accepts. It is HAProxy's limit.
const maxWeight = 256

// Endpoint is one port of a machine, as templates see it.
type Endpoint struct {
	Name    string // of letters, digits and hyphens; no other machine has it
	Address string // IP:PORT, with brackets around IPv6
	IP      string
	Port    uint16
	Speaks  string // http, h2c or https
	Weight  int    // its share of the load of its rank, from 1 to maxWeight
	Backup  bool   // a better machine exists: this one is farther away, suspect or failing, or has a warning

	App, Region, Locality, Worker, Machine, Protocol Text
	Suspect, Warning, Failing, Silent                bool

	of *catalog.Endpoint
}

// Format prints the address. Without it, fmt would print all fields.
func (e Endpoint) Format(f fmt.State, _ rune) { fmt.Fprint(f, e.Address) }

// Meta returns a value of the machine's metadata. A missing one, null and false are empty;
// other values that are no strings are JSON.
func (e Endpoint) Meta(key any) Text {
	var object map[string]json.RawMessage
	var text string
	_ = json.Unmarshal([]byte(e.of.Metadata), &object) // no object has no values
	value := object[raw(key)]
	if json.Unmarshal(value, &text) == nil || string(value) == "false" {
		return Text(text)
	}
	return Text(value)
}

// Tags returns the machine's tags.
func (e Endpoint) Tags() []Text {
	return texts(e.of.Tags)
}

// HasTag reports whether the machine has a tag, in any letter case.
func (e Endpoint) HasTag(tag any) bool {
	return endpoint.HasTag(e.of, raw(tag))
}

// manyEndpoints is the length from which a rendering keeps a result of endpoints. To keep those of all
// small apps would cost more memory than it saves time.
const manyEndpoints = 100

// endpointsCall identifies a call of endpoints. Templates repeat the same call in several parts of a file.
type endpointsCall struct {
	name, service string
	udp           bool
}

// endpoints returns the machines of APP, or those of APP+TAG.
func (p *pass) endpoints(name any, service ...any) ([]Endpoint, error) {
	selector := endpoint.HTTP
	if len(service) > 1 {
		return nil, errors.New("too many arguments: want an app name and an optional service name")
	} else if len(service) == 1 {
		selector = endpoint.Parse(raw(service[0]))
	}
	app, tag := endpoint.SplitTag(raw(name))
	view, err := p.view(name, app)
	if err != nil {
		return nil, err
	}
	call := endpointsCall{name: raw(name), service: selector.Names[0], udp: selector.UDP}
	if known, found := p.endpointsByCall[call]; found {
		return known, nil
	}
	backends := endpoint.Select(p.seen.candidates(view.Candidates), selector.Tagged(tag), p.inputs.cfg.Catalog.Locality())
	if p.isLiteral(name) && len(backends) == 0 { // perhaps a typing error
		p.hintEmpty(app, view, selector.Tagged(tag))
	}
	out := p.endpointsOf(backends)
	if len(out) >= manyEndpoints {
		p.endpointsByCall[call] = out
	}
	return out, nil
}

func (p *pass) endpointsOf(backends []endpoint.Target) []Endpoint {
	backends = endpoint.Scale(backends, 1, maxWeight)
	out := make([]Endpoint, len(backends))
	for i, b := range backends {
		p.seen.show(b.Endpoint)
		out[i] = Endpoint{
			Name: backend.Label(b.Endpoint), Address: b.Addr.String(), IP: b.Addr.Addr().String(), Port: b.Addr.Port(),
			Backup: b.Rank > backends[0].Rank, Weight: int(b.Share),
			App: Text(b.App), Region: Text(b.Region), Locality: Text(b.Locality), Worker: Text(b.Worker),
			Machine: Text(b.Machine), Protocol: Text(b.Service.Protocol), Speaks: endpoint.Speaks(b.Service),
			Suspect: b.Suspect, Warning: b.Warning, Failing: b.Failing, Silent: b.Silent, of: b.Endpoint,
		}
	}
	return out
}

// hintEmpty says why a selector finds no machine of an app.
func (p *pass) hintEmpty(app string, view catalog.View, s endpoint.Selector) {
	switch {
	case view.Complete && len(view.Endpoints) == 0:
		p.hint("app %s has no machine", app)
	case len(view.Endpoints) == 0:
	case s.Tag != "":
		p.hint("app %s has no machine with the tag %q and the service %q", app, s.Tag, s.Names[0])
	default:
		p.hint("app %s has no service %q; its services are %v", app, s.Names[0], texts(endpoint.Services(view.Endpoints)))
	}
}
