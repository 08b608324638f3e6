package files

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// maxProblems is how many problems of one file an error names.
const maxProblems = 3

// errDisabled means that a file says enable = false. Its machine is not listed.
var errDisabled = errors.New("the service file is disabled")

// keys are the keys of a service file. The tag aka has the names in other programs.
type keys struct {
	Enable     *bool          `toml:"enable" aka:"enabled,disable,disabled"`
	ID         string         `toml:"id"`
	App        string         `toml:"app" aka:"name"`
	Address    string         `toml:"address" aka:"ip,host,addresses"`
	Port       *int           `toml:"port"`
	Protocol   string         `toml:"protocol"`
	Route      any            `toml:"route" aka:"routes,domain,domains"` // a string, or a list of them
	Image      string         `toml:"image"`
	Weight     *int           `toml:"weight"`
	Tags       []string       `toml:"tags"`
	HomeOnly   bool           `toml:"home_only"`
	LastResort *bool          `toml:"last_resort"`
	State      string         `toml:"state" aka:"status"`
	Check      *checkTable    `toml:"check"`
	Services   []service      `toml:"service"`
	Metadata   map[string]any `toml:"metadata" aka:"meta,labels"`
}

type service struct {
	Name     string `toml:"name"`
	Port     int    `toml:"port"`
	Protocol string `toml:"protocol"`
	Route    any    `toml:"route"` // only warns
}

// parser collects the problems of one file.
type parser struct {
	path     string
	text     []byte
	problems []configfile.Problem
	ignored  configfile.Problems  // unknown and misplaced keys, which only warn
	refused  []configfile.Problem // bad routes, which only warn
}

// add records err, unless it is nil, as a problem of a key.
func (p *parser) add(key string, err error) {
	if err != nil {
		text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), key+": "), key+" ") // the problem names the key
		p.problems = append(p.problems, configfile.Problem{Key: key, Text: text})
	}
}

// parse returns the machine that text describes. With an error, only its id is of use.
func parse(path string, text []byte) (worker.Machine, error) {
	p := &parser{path: path, text: text}
	var k keys
	if problems := p.decode(&k); problems != nil {
		return worker.Machine{ID: cmp.Or(k.ID, idOf(text), stem(path))}, oneLine(problems)
	}
	c := p.check(k.Check)
	m := worker.Machine{ID: cmp.Or(k.ID, stem(path)), App: cmp.Or(k.App, stem(path)), Check: c}
	if k.Enable != nil && !*k.Enable {
		return m, errDisabled
	}
	m.Image, m.Weight, m.Tags = k.Image, k.Weight, k.Tags
	m.Routes = p.routes(k)
	m.HomeOnly = k.HomeOnly
	m.NoLastResort = k.LastResort != nil && !*k.LastResort
	p.add("weight", trait.Traits{Weight: k.Weight}.Validate())
	p.add("tags", trait.Traits{Tags: k.Tags}.Validate())
	if i := slices.IndexFunc(k.Tags, func(tag string) bool { return strings.Contains(tag, ",") }); i >= 0 {
		p.add("tags", fmt.Errorf(`%.80q has a comma: write each tag in its own quotes, as ["blue", "green"]`, k.Tags[i]))
	}
	m.Addresses, m.Services = p.addresses(k.Address), p.services(k)
	m.State, m.Metadata = p.state(k.State), p.metadata(k.Metadata)
	if c.Service != "" && !hasService(m.Services, c.Service) {
		p.add("check.service", fmt.Errorf("the file has no service %q: add it, or remove this line", c.Service))
	}
	if p.problems != nil {
		return m, oneLine(append(configfile.Locate(path, text, p.problems), p.ignored...))
	}
	if p.refused != nil {
		m.RefusedRoutes = oneLine(configfile.Locate(path, text, p.refused)).Error()
	}
	if p.ignored != nil {
		m.Ignored = oneLine(p.ignored).Error()
	}
	return m, nil
}

func oneLine(problems configfile.Problems) error {
	return errors.New(strings.ReplaceAll(problems[:min(len(problems), maxProblems)].Error(), "\n", "; "))
}

// idLine matches the line that sets the id, or a table header, which ends the search for it.
var idLine = regexp.MustCompile(`(?m)^[ \t]*(?:id[ \t]*=[ \t]*["'](.*?)["']|\[)`)

// idOf returns the id of a file that has a mistake above it. A daemon that has just
// started needs it to leave the machine as it is.
func idOf(text []byte) string {
	if m := idLine.FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return ""
}

func (p *parser) addresses(text string) []string {
	if text == "" {
		return nil
	}
	address, err := fleet.CheckAddress(strings.TrimSpace(text))
	if err != nil {
		p.add("address", fmt.Errorf("%w: write an IP address without a port, or remove the line to use the host's address", err))
	}
	return []string{address}
}

func (p *parser) services(k keys) (out []worker.Service) {
	switch {
	case k.Port != nil:
		p.add("port", fleet.CheckPort(int64(*k.Port)))
		out = append(out, worker.Service{Name: "http", Port: *k.Port, Protocol: k.Protocol})
	case len(k.Services) == 0:
		p.add("port", errors.New("missing: write a line such as port = 8080 at the top, or remove the file"))
	case k.Protocol != "":
		p.add("protocol", errors.New("'protocol' is set without 'port': add 'port', or move 'protocol' into a [[service]] table"))
	}
	for i, s := range k.Services {
		key := fmt.Sprintf("service[%d]", i+1)
		s.Name = cmp.Or(s.Name, "http")
		same := func(o worker.Service) bool {
			return strings.EqualFold(o.Name, s.Name) && strings.EqualFold(o.Protocol, "udp") == strings.EqualFold(s.Protocol, "udp")
		}
		if slices.ContainsFunc(out, same) {
			p.add(key, fmt.Errorf("duplicate service name %q: give one service another name", s.Name))
		}
		p.add(key, fleet.CheckPort(int64(s.Port)))
		out = append(out, worker.Service{Name: s.Name, Port: s.Port, Protocol: s.Protocol})
	}
	return out
}

func hasService(services []worker.Service, name string) bool {
	return slices.ContainsFunc(services, func(s worker.Service) bool { return s.Name == name })
}

func (p *parser) state(text string) worker.State {
	switch strings.ToLower(text) {
	case "stopping":
		return worker.Stopping
	case "asleep":
		return worker.Asleep
	case "", "running":
	default:
		p.add("state", fmt.Errorf(`%q: want "running", "stopping" or "asleep"; remove the file to withdraw the machine`, text))
	}
	return worker.Running
}

func (p *parser) metadata(fields map[string]any) string {
	if len(fields) == 0 {
		return ""
	}
	if fields[trait.Key] != nil {
		p.add("metadata", fmt.Errorf("the key %q is reserved: write the keys 'route', 'weight', 'tags' and 'home_only' at the top of the file", trait.Key))
	}
	// A line that is appended to a file lands in its last table, and would have no effect there.
	for _, name := range []string{"address", "check", "home_only", "last_resort", "state", "tags", "weight"} {
		key := "metadata." + name
		if fields[name] != nil && p.hasLine(key) {
			p.add(key, fmt.Errorf("move this line above the file's first [table]; if it is metadata, write metadata = {%s = …}", name))
		}
	}
	text, err := json.Marshal(fields)
	if err != nil {
		p.add("metadata", errors.New("JSON cannot represent nan or inf: put the value in quotes"))
	}
	return string(text)
}
