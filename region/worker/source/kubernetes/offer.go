package kubernetes

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
)

const (
	maxNamedPorts = 8       // in a warning
	maxWarnings   = 5       // of one Service
	maxText       = 4 << 10 // bytes of a Service's metadata, and of its tags; the daemon refuses a machine with too much
)

var parser = labelparser.Annotations("address", "port", "port.NAME", "protocol", "protocol.NAME", "meta.KEY")

// offer is a Service with its settings. A wrong setting is only a warning, because an edit of a Service
// reaches all its pods at once.
type offer struct {
	export
	settings  labelparser.Settings
	balanced  bool              // it publishes its load balancer instead of its pods
	aliases   map[string]string // name of a service → name of the Service's port
	protocols map[string]string // by the name of the service
	metadata  string            // settings.Meta as JSON

	warnings []string
	refused  []string // why routes are left out
	reported bool     // a machine carries the warnings
}

// newOffer returns nil for a disabled Service. Its error continues a sentence that names the Service.
func newOffer(e export) (*offer, error) {
	keys := map[string]string{}
	maps.Copy(keys, e.service.Metadata.Labels)
	maps.Copy(keys, e.service.Metadata.Annotations)
	if parser.Disabled(keys) {
		return nil, nil
	}
	o := &offer{export: e, aliases: map[string]string{}, protocols: map[string]string{}}
	if keys[appLabel] != e.service.Metadata.Labels[appLabel] {
		o.warn("only the label %s names the app: remove the annotation", appLabel)
	}
	delete(keys, appLabel)
	settings, warnings := parser.ParseLeniently(keys, o.set, "home_only", "address")
	o.settings = settings
	o.warnings = append(o.warnings, warnings...)
	if text := labelparser.Metadata(settings.Meta); len(text) > maxText {
		o.warn("the keys firebreak.meta.KEY have over %d bytes: shorten them", maxText)
	} else {
		o.metadata = text
	}
	if text, _ := json.Marshal(settings.Tags); len(text) > maxText {
		o.warn("the key firebreak.tags has over %d bytes: shorten it", maxText)
		o.settings.Tags = nil
	}
	return o, o.validate()
}

func (o *offer) created() string { return o.service.Metadata.CreationTimestamp }

func (o *offer) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); len(o.warnings) < maxWarnings && !slices.Contains(o.warnings, text) {
		o.warnings = append(o.warnings, text)
	}
}

// sentence returns the first of some problems with the name of the Service, or "" if there are none.
func (o *offer) sentence(problems []string) string {
	if len(problems) == 0 {
		return ""
	}
	return fmt.Sprintf("Service %s: %s", o.name(), strings.Join(problems[:min(len(problems), maxWarnings)], "; "))
}

// set applies one of the keys that only this source has.
func (o *offer) set(name, value string) error {
	word := strings.ToLower(strings.TrimSpace(value))
	switch group, rest, _ := strings.Cut(name, "."); {
	case group == "address":
		return o.setAddress(word)
	case group == "port":
		return o.setPort(cmp.Or(rest, "http"), word)
	default:
		return o.setProtocol(cmp.Or(rest, "http"), word)
	}
}

// setAddress takes a misspelt value for load-balancer if there is one, since the default needs no key.
func (o *offer) setAddress(value string) error {
	o.balanced = value == "load-balancer"
	if o.balanced || value == "pod" {
		return nil
	}
	o.balanced = !strings.HasPrefix(value, "p") && len(o.balancers(worker.Started)) > 0
	return errors.New("want pod or load-balancer")
}

// validate returns why the Service has nothing to publish.
func (o *offer) validate() error {
	const usePods = "or remove the key firebreak.address to publish its pods"
	app := o.service.Metadata.Labels[appLabel]
	spec := &o.service.Spec
	ingress := o.service.Status.LoadBalancer.Ingress
	switch {
	case fleet.App(app).Check() != nil:
		return fmt.Errorf("names no app with %q: set its label firebreak.app=%s, or to another name of a-z, 0-9, - and _",
			app, cmp.Or(worker.AppName(app), "NAME"))
	case spec.Type == "ExternalName":
		return errors.New("is of the type ExternalName, and has no pods: remove its label firebreak.app")
	case len(spec.Selector) == 0: // Kubernetes leaves the slices of a removed selector behind, and they go stale
		return errors.New("has no selector, and only pods are published: add one, or remove its label firebreak.app")
	case !o.balanced:
		return nil
	case spec.Type != "LoadBalancer":
		return errors.New("has no load balancer: set its type to LoadBalancer, " + usePods)
	case len(ingress) == 0:
		return errors.New("waits for the address of its load balancer: see 'kubectl describe service', " + usePods)
	case len(o.balancers(worker.Started)) == 0:
		return fmt.Errorf("has a load balancer with only the host name %.100q, whose addresses may change: "+
			"use one with an IP address, %s", ingress[0].Hostname, usePods)
	}
	return nil
}
