package docker

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// HostPorts are the ports that containers have on their host, as "tcp/443" or "udp/5000-5010". Each list is sorted.
type HostPorts struct {
	Fixed     []string // that users have chosen, also for containers that are stopped
	Published []string // random ports of the containers that are machines
	Foreign   []string // random ports of the other containers
}

// PortReader finds the HostPorts of an engine. Only one call of Read may run at a time.
type PortReader struct {
	cfg    Config
	client *client
	fixed  map[string][]string // by container id; a container keeps them for life
}

// NewPortReader returns a reader. It does not connect yet.
func NewPortReader(cfg Config) (*PortReader, error) {
	c, err := newClient(cfg.Host)
	return &PortReader{cfg: cfg, client: c}, err
}

// Watch calls changed once it has connected, and whenever a container starts or ends. It returns when ctx or the
// connection ends.
func (r *PortReader) Watch(ctx context.Context, changed func()) error {
	e, err := r.client.connect(ctx)
	if err != nil {
		return err
	}
	since := url.Values{"since": {timestamp(time.Now())}}
	changed()
	stream, err := e.events(ctx, since, "start", "die", "died", "destroy", "remove")
	if err != nil {
		return err
	}
	defer stream.Close()
	return e.readEvents(stream, func(event) { changed() })
}

// Read returns the present ports. It leaves out a container that it cannot inspect.
func (r *PortReader) Read(ctx context.Context) (out HostPorts, _ error) {
	e, err := r.client.connect(ctx)
	if err != nil {
		return out, err
	}
	var all []summary
	if err := e.decode(ctx, "/containers/json", url.Values{"all": {"true"}}, &all); err != nil {
		return out, err
	}
	known := map[string][]string{}
	for _, c := range all {
		fixed, ok := r.fixed[c.ID]
		if !ok {
			if fixed, err = e.fixedPorts(ctx, c.ID, r.cfg.considers(c.Labels)); err != nil {
				continue
			}
		}
		known[c.ID] = fixed
		out.Fixed = append(out.Fixed, fixed...)
		if r.cfg.considers(c.Labels) {
			out.Published = append(out.Published, c.randomPorts(fixed)...)
		} else {
			out.Foreign = append(out.Foreign, c.randomPorts(fixed)...)
		}
	}
	r.fixed = known
	for _, list := range []*[]string{&out.Fixed, &out.Published, &out.Foreign} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	return out, ctx.Err()
}

// chosenPort matches a port or a range of ports. Without one, or with 0, the engine chooses.
var chosenPort = regexp.MustCompile(`^[1-9]\d*(-\d+)?$`)

// firstRandomPort begins the range from which Linux chooses ports by default.
const firstRandomPort = 32768

// fixedPorts returns the host's ports that the user has chosen for a container. Podman reports a random port like a
// chosen one. So a high port of a machine counts as random there, unless it has the same number inside.
func (e engine) fixedPorts(ctx context.Context, id string, isMachine bool) (fixed []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, inspectWithin)
	defer cancel()
	c, err := e.inspect(ctx, id)
	for key, bindings := range c.HostConfig.PortBindings {
		inside, valid := parsePort(key)
		for _, b := range bindings {
			outside, _ := strconv.Atoi(b.HostPort)
			mayBeRandom := e.podman && isMachine && outside >= firstRandomPort && outside != inside.number
			if valid && chosenPort.MatchString(b.HostPort) && !mayBeRandom {
				fixed = append(fixed, inside.protocol+"/"+b.HostPort)
			}
		}
	}
	return fixed, err
}

// randomPorts returns the host's ports of a running container that are not among its fixed ones.
func (s *summary) randomPorts(fixed []string) (random []string) {
	for _, p := range s.Ports {
		name := fmt.Sprintf("%s/%d", p.Type, p.PublicPort)
		_, valid := parsePort(fmt.Sprintf("%d/%s", p.PublicPort, p.Type))
		contains := func(ports string) bool { return ports == name || inRange(ports, p.Type, p.PublicPort) }
		if valid && alive(s.State) && !slices.ContainsFunc(fixed, contains) {
			random = append(random, name)
		}
	}
	return random
}

// inRange reports whether a range such as "udp/5000-5010" has a port.
func inRange(ports, protocol string, number int) bool {
	if !strings.Contains(ports, "-") {
		return false
	}
	var first, last int
	_, err := fmt.Sscanf(ports, protocol+"/%d-%d", &first, &last)
	return err == nil && first <= number && number <= last
}
