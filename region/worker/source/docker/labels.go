package docker

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/spelling"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

const prefix = "firebreak."

// names are the labels that exist, without the prefix.
var names = []string{
	"app", "enable", "port", "port.NAME", "weight", "tags", "home_only", "meta.KEY",
	"check", "check.service", "check.host", "check.interval", "check.timeout", "check.passes", "check.failures",
}

// labels is what the labels of a container say.
type labels struct {
	app      string
	ports    map[string]port // by the name of the service
	weight   *int
	tags     []string
	homeOnly bool
	meta     map[string]string
	check    check.Check
}

// ours reports whether a label is meant for Firebreak. It accepts any case, and a misspelt prefix
// before a name that exists, so that "Firebreak.app" and "firebrake.app" are reported instead of ignored.
func ours(key string) bool {
	first, name, ok := strings.Cut(strings.ToLower(key), ".")
	const maxTypos = 2
	first += "."
	if !ok || len(first) > len(prefix)+maxTypos { // a key may have megabytes
		return false
	}
	return first == prefix || slices.Contains(names, name) && spelling.Distance(first, prefix) <= maxTypos
}

func labelled(all map[string]string) bool {
	for key := range all {
		if ours(key) {
			return true
		}
	}
	return false
}

// parseLabels names every label that is wrong, because a label can only be changed by creating the
// container again.
func parseLabels(all map[string]string) (labels, error) {
	const mostProblems = 5
	l := labels{app: composeApp(all), ports: map[string]port{}, meta: map[string]string{}}
	var problems []string
	for _, key := range slices.Sorted(maps.Keys(all)) { // "check" comes before its settings
		if !ours(key) {
			continue
		}
		err := l.set(strings.TrimPrefix(key, prefix), all[key])
		if _, ok := all[prefix+"check"]; err == nil && !ok && strings.HasPrefix(key, prefix+"check.") {
			err = errors.New("the container has no check: add a label such as firebreak.check=http:/healthz")
		}
		if err != nil && len(problems) < mostProblems {
			problems = append(problems, fmt.Sprintf("label %s=%.80q: %v", shorten(key), all[key], err))
		}
	}
	if problems != nil {
		return labels{}, errors.New(strings.Join(problems, "; "))
	}
	return l, nil
}

// shorten makes a key safe to print.
func shorten(key string) string { return strings.Trim(fmt.Sprintf("%.80q", key), `"`) }

func (l *labels) set(name, raw string) (err error) {
	value := strings.TrimSpace(raw)
	switch group, rest, _ := strings.Cut(name, "."); {
	case name == "app":
		if l.app = value; value == "" {
			return errors.New("want the name of the app")
		}
	case name == "enable":
		_, err = parseSwitch(value)
	case name == "port":
		return l.setPort("http", value)
	case group == "port":
		return l.setPort(rest, value)
	case name == "weight":
		weight, err := strconv.ParseUint(value, 10, 16)
		if err != nil {
			return fmt.Errorf("want a whole number from 0 to %d", trait.MaxWeight)
		}
		l.weight = new(int(weight))
	case name == "home_only":
		l.homeOnly, err = parseSwitch(value)
	case name == "tags":
		l.tags = parseTags(value)
		return trait.Traits{Tags: l.tags}.Validate()
	case group == "meta" && rest == trait.Key:
		return errors.New("this metadata key is reserved for Firebreak: choose another")
	case group == "meta" && rest != "":
		l.meta[rest] = raw
	case name == "check":
		l.check, err = check.Parse(value)
	case group == "check" && slices.Contains(names, name):
		return l.setCheck(rest, value)
	default:
		return unknown(name)
	}
	return err
}

func unknown(name string) error {
	name = strings.ToLower(name)
	if ours(name) { // the caller could not cut off its prefix
		_, name, _ = strings.Cut(name, ".")
	}
	if near := spelling.Near(strings.NewReplacer("_", ".", "-", ".").Replace(name), names, 1); len(near) > 0 {
		return fmt.Errorf("no such label: change it to %s%s", prefix, near[0])
	}
	return fmt.Errorf("no such label: want %q followed by one of %s", prefix, strings.Join(names, ", "))
}

// serviceName matches the names that an SRV record can have.
var serviceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,60}[a-z0-9])?$`)

func (l *labels) setPort(service, value string) error {
	p, ok := parsePort(value)
	_, twice := l.ports[service]
	switch {
	case !serviceName.MatchString(service):
		return errors.New(`want lower-case letters, digits and "-" in the name of the service`)
	case !ok:
		return errors.New("want one port inside the container, such as 8080 or 53/udp")
	case twice:
		return errors.New("the label firebreak.port names the same service: remove one of the two labels")
	}
	l.ports[service] = p
	return nil
}

func (l *labels) setCheck(name, value string) (err error) {
	c := l.check
	switch name {
	case "service":
		c.Service = value
	case "host":
		c.Host = value
	case "interval":
		c.Interval, err = parseDuration(value)
	case "timeout":
		c.Timeout, err = parseDuration(value)
	case "passes":
		c.Passes, err = parseCount(value)
	case "failures":
		c.Failures, err = parseCount(value)
	}
	if err != nil || c.Kind == "" { // the caller reports a check that is missing or wrong
		return err
	}
	if err := c.Validate(); err != nil {
		return err
	}
	l.check = c
	return nil
}

func (l *labels) metadata() string {
	if len(l.meta) == 0 {
		return ""
	}
	text, _ := json.Marshal(l.meta) // cannot fail for strings
	return string(text)
}

// parseSwitch takes no value for true, as in "-l firebreak.enable".
func parseSwitch(value string) (bool, error) {
	on, err := strconv.ParseBool(cmp.Or(strings.TrimSpace(value), "true"))
	if err != nil {
		return false, errors.New("want true or false")
	}
	return on, nil
}

// parseTags splits at commas and spaces.
func parseTags(value string) []string {
	tags := strings.Fields(strings.ReplaceAll(value, ",", " "))
	slices.Sort(tags)
	return slices.Compact(tags)
}

func parseDuration(value string) (time.Duration, error) {
	d, err := time.ParseDuration(value)
	if err != nil || d <= 0 {
		return 0, errors.New("want a duration with its unit, such as 5s or 500ms")
	}
	return d, nil
}

func parseCount(value string) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 {
		return 0, errors.New("want a whole number of 1 or more")
	}
	return n, nil
}
