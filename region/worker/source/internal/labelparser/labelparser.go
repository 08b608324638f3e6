// Package labelparser parses the flat keys with which Docker's labels and the meta of Consul and Nomad
// describe a machine, so that every source has the same keys:
//
//	enable             false leaves the machine out
//	app
//	route              HOST[/PATH], separated by commas; empty means none
//	route.SERVICE      the same, for another service than http
//	weight             0 to 65535
//	tags               separated by commas or spaces
//	home_only          true keeps the machine from the proxies of other regions
//	last_resort        false keeps all traffic from the machine while it fails or terminates
//	check              as [check.Parse] reads it, or none
//	check.service, check.host, check.status, check.header.NAME,
//	check.interval, check.timeout, check.passes, check.failures
//
// A label is "firebreak." and the key, exactly. A key of meta is "firebreak-" and the key with "-"
// for each "." and "_", because Consul allows no dot. It may be in any case, and have "_" for "-".
// A tag of Consul or Nomad is written like a label, with "=" and the value.
//
// An invalid value of a known key other than a route is an error, and so is a misspelt enable=false.
// Another unknown key only warns, so that a typo takes no machine out of service.
// No error or warning contains the value of a header or of an unknown key, because it may be a secret.
package labelparser

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

const headerPrefix = "check.header."

// shared are the keys of every source. A last part in capitals stands for any text.
var shared = []string{
	"app", "enable", "route", "route.SERVICE", "weight", "tags", "home_only", "last_resort",
	"check", "check.service", "check.host", "check.status", headerPrefix + "NAME",
	"check.interval", "check.timeout", "check.passes", "check.failures",
}

// Settings are what the shared keys say. The zero value changes nothing.
type Settings struct {
	App          string
	Routes       []string // not checked
	Weight       *int
	Tags         []string // sorted, without duplicates
	HomeOnly     bool
	NoLastResort bool
	Check        check.Check // valid, but the source must see that its Service exists
	NoCheck      bool        // the key check says none
	Ignored      string      // names the unknown keys

	Meta map[string]string // Apply leaves it to the source: see [Metadata]
}

// Apply copies the settings to m. It keeps m's app and weight unless they are set, and adds to its tags.
func (s Settings) Apply(m *worker.Machine) {
	m.App = cmp.Or(s.App, m.App)
	m.Weight = cmp.Or(s.Weight, m.Weight)
	if len(s.Tags) > 0 {
		m.Tags = sortedSet(slices.Concat(m.Tags, s.Tags))
	}
	m.HomeOnly = s.HomeOnly
	m.NoLastResort = s.NoLastResort
	m.Check = s.Check
	m.Routes = s.Routes
	Warn(m, s.Ignored)
}

// set applies one of the shared keys.
func (s *Settings) set(name, value string) (err error) {
	switch name {
	case "app":
		if value == "" {
			return errors.New("want the name of the app")
		}
		s.App = value
	case "enable":
		_, err = parseSwitch(value)
	case "weight":
		s.Weight, err = parseWeight(value)
	case "tags":
		s.Tags = sortedSet(strings.Fields(strings.ReplaceAll(value, ",", " ")))
		err = trait.Traits{Tags: s.Tags}.Validate()
	case "home_only":
		s.HomeOnly, err = parseSwitch(value)
	case "last_resort":
		var on bool
		on, err = parseSwitch(value)
		s.NoLastResort = !on
	case "check":
		s.NoCheck = value == "none"
		if !s.NoCheck {
			s.Check, err = check.Parse(value)
		}
	default:
		err = s.setCheck(name, value)
	}
	return err
}

func (s *Settings) setCheck(name, value string) (err error) {
	c := s.Check
	switch name {
	case "check.service":
		c.Service = value
	case "check.host":
		c.Host = value
	case "check.status":
		c.Status = value
	case "check.interval":
		c.Interval, err = parseDuration(value)
	case "check.timeout":
		c.Timeout, err = parseDuration(value)
	case "check.passes":
		c.Passes, err = parseCount(value)
	case "check.failures":
		c.Failures, err = parseCount(value)
	default:
		c, err = c.WithHeader(strings.TrimPrefix(name, headerPrefix), value)
	}
	if err != nil || c.Kind == "" { // the caller reports a check that is missing or wrong
		return err
	}
	if err := c.Validate(); err != nil {
		return err
	}
	s.Check = c
	return nil
}

func (s *Settings) setMeta(key, value string) error {
	if key == trait.Key {
		return errors.New("this metadata key is reserved for Firebreak: choose another")
	}
	if s.Meta == nil {
		s.Meta = map[string]string{}
	}
	s.Meta[key] = value
	return nil
}

// Metadata returns keys as a JSON object, or "" if there are none.
func Metadata(keys map[string]string) string {
	if len(keys) == 0 {
		return ""
	}
	text, _ := json.Marshal(keys) // cannot fail for strings
	return string(text)
}

func sortedSet(all []string) []string {
	slices.Sort(all)
	return slices.Compact(all)
}

// parseSwitch takes no value for true, as in "-l firebreak.enable".
func parseSwitch(value string) (bool, error) {
	on, err := strconv.ParseBool(cmp.Or(value, "true"))
	if err != nil {
		return false, errors.New("want true or false")
	}
	return on, nil
}

func parseWeight(value string) (*int, error) {
	weight, err := strconv.ParseUint(value, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("want a whole number from 0 to %d", trait.MaxWeight)
	}
	return new(int(weight)), nil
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
