package docker

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
)

// The labels that Compose sets.
const (
	composeProject = "com.docker.compose.project"
	composeService = "com.docker.compose.service"
	composeNumber  = "com.docker.compose.container-number"
	composeOneOff  = "com.docker.compose.oneoff"
)

// shortID is the length of a container's id in "docker ps".
const shortID = 12

// considers reports whether a container with these labels can be a machine. A container of
// "compose run" cannot: it has the labels of its service, but runs some other command.
func (cfg Config) considers(labels map[string]string) bool {
	if parser.Disabled(labels) || strings.EqualFold(labels[composeOneOff], "true") {
		return false
	}
	return labelled(labels) || cfg.Compose && composeApp(labels) != ""
}

// composeApp returns PROJECT-SERVICE for a container that Compose has started. An image that
// Compose has built has those two labels too, but no number.
func composeApp(labels map[string]string) string {
	if labels[composeProject] == "" || labels[composeService] == "" || labels[composeNumber] == "" {
		return ""
	}
	return labels[composeProject] + "-" + labels[composeService]
}

// machine describes a container that is considered. It returns the zero Machine if that is none.
func (cfg Config) machine(c container) (m worker.Machine) {
	c.Config.Labels = maps.Clone(c.Config.Labels)
	warning := c.dropInheritedLabels()
	// The database of a Compose project often publishes no port.
	isService := cfg.considers(c.Config.Labels) && slices.ContainsFunc(c.bindings(), binding.public)
	var err error
	switch {
	case labelled(c.Config.Labels) || isService:
		m, err = cfg.describe(&c)
		labelparser.Warn(&m, warning)
	case warning != "":
		err = errors.New(warning)
	default:
		return worker.Machine{}
	}
	m.ID = strings.TrimPrefix(c.Name, "/")
	m.Err = err
	return m
}

func (cfg Config) describe(c *container) (worker.Machine, error) {
	l, err := parseLabels(c.Config.Labels)
	if err != nil {
		return worker.Machine{}, err
	}
	m := worker.Machine{
		App: composeApp(c.Config.Labels), Image: c.Config.Image, Release: c.release(), Metadata: labelparser.Metadata(l.settings.Meta),
		Instance: c.ID[:min(len(c.ID), shortID)],
		Boot:     c.State.StartedAt.UTC().Format(time.RFC3339Nano),
	}
	if l.settings.App == "" && strings.Count(m.App, "-") > 1 { // another project and service could give the same name
		m.Origin = c.Config.Labels[composeProject] + "/" + c.Config.Labels[composeService]
	}
	l.settings.Apply(&m)
	m.Addresses, m.Services, err = c.sockets(cfg.Network, l.ports)
	if m.App == "" {
		err = errors.New("the container has no app name: add the label firebreak.app=NAME")
	}
	if err = cmp.Or(err, parser.ValidateCheckedService(&m)); err != nil {
		if m.Ignored != "" { // a misspelt label may be the cause
			err = fmt.Errorf("%w; %s", err, m.Ignored)
		}
		return worker.Machine{}, err
	}
	setProtocols(&m, l.protocols)
	c.dropGuessedRoutes(&m, l.ports)
	m.ReusedPort = c.hasReusedPort()
	m.Guess = c.describeGuess(cfg.Network, l.ports)
	if c.State.Status == "paused" {
		m.Check, m.Health, m.Result = check.Check{}, worker.Failing, "the container is paused"
	} else {
		m.Health, m.Result, m.Output = c.health()
	}
	if m.Check == (check.Check{}) && m.Health == worker.Unchecked && !l.settings.NoCheck {
		m.AwaitedService = awaitedService(&m)
	}
	return m, nil
}

// awaitedService returns the service that must listen before a container without a check gets traffic: that
// of its first route, or else its first. It returns "" if that is no TCP service.
func awaitedService(m *worker.Machine) string {
	s := m.Services[0]
	if len(m.Routes) > 0 {
		_, name, _ := strings.Cut(m.Routes[0], "=")
		if i := slices.IndexFunc(m.Services, func(s worker.Service) bool { return s.Name == name }); i >= 0 {
			s = m.Services[i]
		}
	}
	if s.Protocol == "udp" {
		return ""
	}
	return s.Name
}

// health returns the verdict of the container's HEALTHCHECK.
func (c *container) health() (health worker.Health, result, output string) {
	h := c.State.Health
	if len(h.Log) > 0 {
		output = strings.TrimSpace(h.Log[len(h.Log)-1].Output)
	}
	switch h.Status {
	case "starting":
		return worker.Pending, "HEALTHCHECK has not passed yet", output
	case "healthy":
		return worker.Passing, "HEALTHCHECK passes", output
	case "unhealthy":
		return worker.Failing, "HEALTHCHECK fails", output
	}
	return worker.Unchecked, "", ""
}
