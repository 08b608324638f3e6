// Package consulnomad turns the service registrations of Consul and Nomad into machines. Both have
// the same parts: a name, an address, ports, tags, metadata, two weights and checks.
package consulnomad

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/own"
)

// DefaultPort is the name of the port that proxies use unless they are told another.
const DefaultPort = "http"

// Registration is one instance of a service.
type Registration struct {
	ID, Name string
	Address  string           // an IP address or a host name; empty means the host's
	Ports    []worker.Service // the keys for a port in Meta apply to the first
	Tags     []string
	Meta     map[string]string
	Weights  *Weights // nil means 1 and 1
	Checks   []Check
	State    worker.State
	Boot     string
	Image    string

	Local   bool   // it runs on this host, even if its address is none of the host's
	Warning string // for an alarm; it names its remedy

	Private string // why it is published only if it opts in; empty if it need not
	Origin  string // see worker.Machine; it does not count if the settings name the app
	Rival   string // another port of its allocation that would be its app's http too; it is left out then
}

// Weights are the weights of an instance while its checks pass, and while one warns.
type Weights struct{ Passing, Warning int }

// Check is the last result of a check.
type Check struct {
	Name   string
	Health worker.Health
	Output string
}

// Converter turns registrations into machines. The zero value is ready. It is not safe for
// concurrent use.
type Converter struct {
	hosts  hosts
	warned map[string]bool // ids of the registrations whose last verdict was a warning
}

// Machines returns the machines of all registrations, sorted by id. Those that must not be published
// have worker.ErrDisabled.
func (c *Converter) Machines(ctx context.Context, all []Registration) []worker.Machine {
	c.hosts.resolve(ctx, all)
	var machines []worker.Machine
	var host own.Host
	warned := map[string]bool{}
	for _, r := range all {
		m := worker.Machine{ID: r.ID, State: r.State, Boot: r.Boot, Image: r.Image, Release: r.Meta["version"]}
		tags, dropped := cleanTags(r.Tags)
		m.Tags = tags
		m.Health, m.Result, m.Output = worst(r.Checks)
		// A pending machine keeps its health, so it keeps its weight too.
		warned[r.ID] = m.Health == worker.Warning || m.Health == worker.Pending && c.warned[r.ID]
		m.Weight = r.Weights.pick(warned[r.ID])
		m.Services = slices.Clone(r.Ports)
		enable, err := applyMeta(&m, r.Meta, r.Tags...)
		if disabled := r.whyDisabled(enable); disabled != nil {
			machines = append(machines, worker.Machine{ID: r.ID, Err: disabled})
			continue
		}
		if m.App == "" {
			m.App = r.Name
			m.Origin = r.Origin
		}
		if err == nil && r.Rival != "" {
			err = fmt.Errorf("requests could reach the wrong port, because its allocation has a service of the same name at the port %.80q: "+
				"tag each service that takes requests with firebreak.service=http, and the others with firebreak.service=NAME", r.Rival)
		}
		m.Services = uniqueServices(m.Services)
		labelparser.Warn(&m, dropped)
		labelparser.Warn(&m, r.Warning)
		if m.Err = err; err == nil {
			m.Addresses, m.Err = c.hosts.addresses(r.Address)
			m.Keep = m.Err != nil
			m.Fixed = !r.Local && !host.Runs(m.Addresses)
		}
		machines = append(machines, m)
	}
	c.warned = warned
	slices.SortFunc(machines, func(a, b worker.Machine) int { return cmp.Compare(a.ID, b.ID) })
	return machines
}

// whyDisabled returns nil for a registration that is published. enable is false if it has opted out.
func (r Registration) whyDisabled(enable bool) error {
	switch {
	case !enable:
		return worker.ErrDisabled
	case r.Private != "" && !metaParser.WithTags(r.Tags).OptsIn(r.Meta):
		return fmt.Errorf("%w, because %s: to publish it, add the tag firebreak.enable=true", worker.ErrDisabled, r.Private)
	}
	return nil
}

// cleanTags returns the tags that are no settings, trimmed and sorted. Consul and Nomad accept any text,
// so it drops the tags that a machine cannot have, and returns a warning about one of them.
func cleanTags(given []string) (tags []string, warning string) {
	for _, tag := range given {
		tag = strings.TrimSpace(tag) // a heredoc ends in a newline
		if tag == "" {               // templates of jobs leave them
			continue
		}
		if labelparser.IsTag(tag) { // it may hold the secret of a check
			continue
		}
		if err := (trait.Traits{Tags: []string{tag}}).Validate(); err != nil {
			warning = cmp.Or(warning, err.Error())
			continue
		}
		tags = append(tags, tag)
	}
	slices.Sort(tags)
	return slices.Compact(tags), warning
}

// uniqueServices drops each service that has the name of an earlier one. The meta can cause that.
func uniqueServices(all []worker.Service) (unique []worker.Service) {
	for _, s := range all {
		if !slices.ContainsFunc(unique, func(u worker.Service) bool { return strings.EqualFold(u.Name, s.Name) }) {
			unique = append(unique, s)
		}
	}
	return unique
}

// Port returns the ports of a registration that has one port without a name. Zero means none.
func Port(number int) []worker.Service {
	if number == 0 {
		return nil
	}
	return []worker.Service{{Name: DefaultPort, Port: number}}
}

// pick returns the weight that applies, or nil if that is the default.
func (w *Weights) pick(warning bool) *int {
	if w == nil {
		return nil
	}
	weight := max(w.Passing, 1) // in Consul and Nomad, only the weight for a warning can be 0
	if warning {
		weight = w.Warning
	}
	if weight == trait.DefaultWeight {
		return nil
	}
	return &weight
}

// severity lists the verdicts from the best to the worst.
var severity = []worker.Health{worker.Passing, worker.Warning, worker.Pending, worker.Failing}

// worst returns the verdict of the worst check. Among equals, that is the first by name.
func worst(checks []Check) (_ worker.Health, result, output string) {
	if len(checks) == 0 {
		return worker.Unchecked, "", ""
	}
	c := slices.MinFunc(checks, func(a, b Check) int {
		return cmp.Or(slices.Index(severity, b.Health)-slices.Index(severity, a.Health),
			cmp.Compare(a.Name, b.Name), cmp.Compare(a.Output, b.Output))
	})
	switch c.Health {
	case worker.Passing:
		return c.Health, "all checks pass", ""
	case worker.Warning:
		return c.Health, c.Name + " warns", c.Output
	case worker.Pending:
		return c.Health, c.Name + " has no result yet", ""
	}
	return worker.Failing, c.Name + " fails", c.Output
}
