// Package routecheck checks the routes and protocols of a machine before it is published. An edge
// skips a bad route without a word, so the publisher must tell the user. It also says which machines
// clients can call without a proxy.
package routecheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Split returns the routes of a text that separates them by commas or lines. A space does not
// separate, or "example.com /api" would make the whole host public.
func Split(text string) (routes []string) {
	for part := range strings.SplitSeq(strings.ReplaceAll(text, "\n", ","), ",") {
		if part = strings.TrimSpace(part); part != "" {
			routes = append(routes, part)
		}
	}
	return routes
}

// Labels returns the distinct routes that a machine with these services can serve, and an error for
// each of the others. A route that names no service leads to http, or to the only TCP service.
func Labels(routes []string, services []endpoint.Service) (labels []route.Label, errs []error) {
	for _, text := range routes {
		label, err := resolve(text, services)
		i := slices.IndexFunc(labels, func(l route.Label) bool { return l.Pattern == label.Pattern })
		switch {
		case err != nil:
			errs = append(errs, err)
		case i >= 0 && labels[i] != label:
			errs = append(errs, fmt.Errorf("route %.80q: it already leads to the service %s: remove one of the two", text, labels[i].Service))
		case i >= 0:
		case len(labels) == route.MaxLabels:
			return labels, append(errs, fmt.Errorf("route %.80q and those after it are over the limit of %d: "+
				"use a wildcard, such as *.example.com", text, route.MaxLabels))
		default:
			labels = append(labels, label)
		}
	}
	return labels, errs
}

// Texts returns labels as the trait "routes" holds them.
func Texts(labels []route.Label) (texts []string) {
	for _, l := range labels {
		texts = append(texts, l.String())
	}
	return texts
}

// Dotless returns an error for the first usable route whose host name has no dot. Such a route works, but no
// public name leads to it. A final dot, as in "wiki.", says that it is meant.
func Dotless(routes []string, services []endpoint.Service) error {
	for _, text := range routes {
		label, err := resolve(text, services)
		if err == nil && isDotless(label.Host) && !strings.Contains(strings.ToLower(text), label.Host+".") {
			return fmt.Errorf("route %.80q: the host name has no dot: write the whole name, such as %[2]s.example.com, "+
				`or "%[2]s." if it is the whole name`, text, label.Host)
		}
	}
	return nil
}

func isDotless(host string) bool { return host != "localhost" && !strings.Contains(host, ".") }

// switches are valid host names, but "route=false" must not make a machine public.
var switches = []string{"true", "false", "yes", "no", "on", "off", "none", "null"}

func resolve(text string, services []endpoint.Service) (route.Label, error) {
	label, err := route.ParseLabel(text)
	if err != nil {
		return route.Label{}, err
	}
	if slices.Contains(switches, label.Host) {
		return route.Label{}, fmt.Errorf("route %.80q: want a host name such as shop.example.com; a private machine needs no route", text)
	}
	if isDotless(label.Host) && strings.Count(label.Path, ".") > 1 { // a file's name has one
		return route.Label{}, fmt.Errorf("route %.80q: the slash ends the host name, which is then only %q: "+
			"write the host name without a slash, as in feature-x.example.com", text, label.Host)
	}
	names := endpoint.Services([]endpoint.Endpoint{{Services: services}})
	if len(names) == 1 && !strings.Contains(text, "=") {
		return resolveNamed(text, label.Pattern, names[0], services)
	}
	if !slices.Contains(names, label.Service) {
		return route.Label{}, fmt.Errorf("route %.80q: %w", text, lacking(label, names))
	}
	return resolveNamed(text, label.Pattern, label.Service, services)
}

func lacking(label route.Label, names []string) error {
	if len(names) == 0 {
		return errors.New("the machine has no TCP port: give it one")
	}
	return fmt.Errorf("the machine has no TCP service %s, only %.100s: name one, as in %v=SERVICE",
		label.Service, strings.Join(names, ", "), label.Pattern)
}

// resolveNamed returns the label that leads a pattern to a service which the machine has.
func resolveNamed(text string, pattern route.Pattern, name string, services []endpoint.Service) (route.Label, error) {
	label, err := route.ParseLabel(pattern.String() + "=" + name)
	chosen := ServiceOf(label, services)
	if err != nil || label.Service != name || endpoint.Format(chosen) != name {
		return route.Label{}, fmt.Errorf("route %.80q: rename the service %.80q, with only letters, digits and ._-", text, name)
	}
	for _, s := range services {
		if strings.EqualFold(s.Name, chosen.Name) && endpoint.Format(s) == name && s.Port != chosen.Port {
			return route.Label{}, fmt.Errorf("route %.80q: it could lead to port %d or %d: name only one of them %s", text, chosen.Port, s.Port, name)
		}
	}
	if !slices.Contains(routable, strings.ToLower(chosen.Protocol)) {
		return route.Label{}, fmt.Errorf("route %.80q: proxies do not speak the protocol %.40q: change it to http, h2c or https", text, chosen.Protocol)
	}
	return label, nil
}

// ServiceOf returns the service to which an edge leads a label, or the zero Service.
func ServiceOf(label route.Label, services []endpoint.Service) endpoint.Service {
	s, _ := endpoint.Named(label.Service, endpoint.HTTP).Of(&endpoint.Endpoint{Services: services})
	return s
}
