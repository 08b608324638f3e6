// Package trait reads and writes the part of a machine's metadata that Firebreak itself uses:
// the object under the key "firebreak".
//
//	{"team": "shop", "firebreak": {"weight": 5, "tags": ["blue"], "source": "docker"}}
//
// Traits are metadata so that a node of any release stores them and passes them on.
package trait

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Key is the key of the traits in a machine's metadata.
const Key = "firebreak"

// The keys of the traits that change traffic, as JSON has them.
const (
	weightKey      = `"weight"`
	tagsKey        = `"tags"`
	routesKey      = `"routes"`
	homeOnlyKey    = `"home_only"`
	lastResortKey  = `"last_resort"`
	drainedKey     = `"drained"`
	terminatingKey = `"terminating"`
	unconfirmedKey = `"unconfirmed"`
	asleepKey      = `"asleep"`
	shareKey       = `"share"`
)

// The texts of which metadata has one if it has a trait that some reader needs.
var (
	trafficKeys  = []string{weightKey, tagsKey, lastResortKey, drainedKey, terminatingKey, unconfirmedKey, shareKey}
	evidenceKeys = []string{unconfirmedKey, `"restored"`, `"boot_over"`, bootOverResult}
	proxyKeys    = slices.Concat(trafficKeys, evidenceKeys[1:], []string{routesKey, homeOnlyKey, asleepKey, `"release"`})
)

// SharedWorker is the worker name under which readers get the machines with the trait Shared.
const SharedWorker = "cluster"

// ErrShared refuses a change by hand to a machine with the trait Shared.
var ErrShared = errors.New("it belongs to a Kubernetes cluster: delete its pod, or remove the label by which its Service selects it")

// bootOverResult begins the Result of a machine whose boot is over. A stored row may have only this
// text, without the trait BootOver.
const bootOverResult = "its host "

// The limits of traits.
const (
	DefaultWeight = 1
	MaxWeight     = 65535 // the largest weight of an SRV record
	MaxTags       = 128
	MaxTag        = 1024 // bytes
)

// Traits are the properties of a machine that have no column.
type Traits struct {
	Weight *int     `json:"weight,omitempty"` // share of traffic within a rank; nil means DefaultWeight, 0 no new traffic
	Tags   []string `json:"tags,omitempty"`
	Routes []string `json:"routes,omitempty"` // see route.ParseLabel; readers skip an invalid one
	Source string   `json:"source,omitempty"` // name of the source that lists the machine
	Name   string   `json:"name,omitempty"`   // the parts from which that source has joined the app's name, if others could give the same
	Result string   `json:"result,omitempty"` // of the check, in a few words, such as "HTTP 503"
	Output string   `json:"output,omitempty"` // what the check printed when it first gave that result

	HomeOnly    bool  `json:"home_only,omitempty"`   // only proxies of the machine's own region use it
	LastResort  *bool `json:"last_resort,omitempty"` // false: it gets no traffic while it fails or stops; nil means true
	Unready     bool  `json:"unready,omitempty"`     // although LastResort is false, its failure counts towards a spill
	Drained     bool  `json:"drained,omitempty"`     // an operator has drained it; its node keeps this trait
	Terminating bool  `json:"terminating,omitempty"` // it is stopping, but still passes its check
	Asleep      bool  `json:"asleep,omitempty"`      // with the state stopping: it does not run, and its daemon can wake it
	Unconfirmed bool  `json:"unconfirmed,omitempty"` // its source has not confirmed it for a minute
	Restored    bool  `json:"restored,omitempty"`    // its row is from a checkpoint or a lost disk, and nobody has confirmed it since
	BootOver    bool  `json:"boot_over,omitempty"`   // its node has stopped it, because its host has rebooted or is shutting down

	Instance string `json:"instance,omitempty"` // tells it from a replacement with the same id, as a container's id does
	Boot     string `json:"boot,omitempty"`     // the boot of its host with which it ends; empty if it outlives a reboot
	Verify   bool   `json:"verify,omitempty"`   // while its source cannot confirm it, it ends once its ports close
	Check    string `json:"check,omitempty"`    // its check, for a process that cannot ask its source
	Shared   bool   `json:"shared,omitempty"`   // other workers publish it too, and readers get the copies of one worker

	// Digests of rows hash this encoding. A release writes the keys that it does not know last, and sorted,
	// so the keys that the previous release lacks must stand here in that order.
	Fixed      bool `json:"fixed,omitempty"`       // its address stays its own when the worker's host boots
	PortClosed bool `json:"port_closed,omitempty"` // see SetPortClosed

	Release  string   `json:"release,omitempty"`   // the version that it runs, if its image does not say that: see ReleaseOf
	Share    *float64 `json:"share,omitempty"`     // it gets at most this percentage of its region's traffic; nil means no limit
	ShareFor string   `json:"share_for,omitempty"` // its node keeps Share for this Instance, or AnyInstance; empty if its daemon has published Share
}

// IsLastResort reports whether the machine may get traffic while it fails or stops.
func (t Traits) IsLastResort() bool { return t.LastResort == nil || *t.LastResort }

// SetPortClosed says whether a failing machine's port has closed, so that another program may have it. Such
// a machine is no last resort, but its failure counts towards a spill. Readers need only those two traits.
func (t *Traits) SetPortClosed(closed bool) {
	switch {
	case closed && t.IsLastResort():
		t.PortClosed = true
		t.LastResort = new(false)
		t.Unready = true
	case !closed && t.PortClosed:
		t.PortClosed = false
		t.LastResort = nil
		t.Unready = false
	}
}

// EndsWithBoot reports whether another program may have the machine's address after its worker has booted.
func (t Traits) EndsWithBoot() bool { return !t.Fixed && !t.Shared }

// HasLostItsBoot reports whether a stopping machine was stopped because its boot is over.
func (t Traits) HasLostItsBoot() bool {
	return t.BootOver || strings.HasPrefix(t.Result, bootOverResult)
}

// keys are the JSON keys of Traits.
var keys = []string{
	"weight", "tags", "routes", "source", "name", "result", "output",
	"home_only", "last_resort", "unready", "drained", "terminating", "asleep", "unconfirmed", "restored", "boot_over", "instance", "boot", "verify", "check", "shared",
	"fixed", "port_closed", "release", "share", "share_for",
}

// Validate returns an error if the weight, the share or a tag is out of its limits.
func (t Traits) Validate() error {
	if w := t.Weight; w != nil && (*w < 0 || *w > MaxWeight) {
		return fmt.Errorf("weight %d: want a whole number from 0 to %d", *w, MaxWeight)
	}
	if t.Share != nil {
		if err := CheckShare(*t.Share); err != nil {
			return err
		}
	}
	if len(t.Tags) > MaxTags {
		return fmt.Errorf("%d tags are over the limit of %d", len(t.Tags), MaxTags)
	}
	for _, tag := range t.Tags {
		if tag == "" || len(tag) > MaxTag || !utf8.ValidString(tag) || strings.ContainsFunc(tag, unicode.IsControl) {
			return fmt.Errorf("tag %.80q: want 1 to %d bytes of text without control characters", tag, MaxTag)
		}
	}
	return nil
}

// Parse returns the traits in metadata, which is a JSON object or empty. A value under Key that
// is no object belongs to the user, and is ignored.
func Parse(metadata string) (Traits, error) {
	if !strings.Contains(metadata, `"`+Key+`"`) {
		return Traits{}, nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(metadata), &fields); err != nil {
		return Traits{}, errNoObject
	}
	if !bytes.HasPrefix(fields[Key], []byte("{")) {
		return Traits{}, nil
	}
	var t Traits
	err := json.Unmarshal(fields[Key], &t)
	if err != nil { // a wrong type counts only where it changes traffic
		err = json.Unmarshal(fields[Key], new(struct {
			Weight     *int
			Share      *float64
			Tags       []string
			HomeOnly   bool  `json:"home_only"`
			LastResort *bool `json:"last_resort"`
		}))
	}
	// Package json also accepts a key such as "Weight", which Traffic would not find.
	misspelled := t.Weight != nil && !bytes.Contains(fields[Key], []byte(weightKey)) ||
		t.Share != nil && !bytes.Contains(fields[Key], []byte(shareKey)) ||
		t.Tags != nil && !bytes.Contains(fields[Key], []byte(tagsKey)) ||
		t.HomeOnly && !bytes.Contains(fields[Key], []byte(homeOnlyKey)) ||
		t.LastResort != nil && !bytes.Contains(fields[Key], []byte(lastResortKey))
	if err != nil || misspelled {
		return Traits{}, fmt.Errorf(`metadata %q: want an object such as {"weight": 5, "tags": ["blue"], "home_only": true}`, Key)
	}
	if err := t.Validate(); err != nil {
		return Traits{}, err
	}
	return t, nil
}

var errNoObject = errors.New("metadata is not a JSON object")

// Of is Parse for a reader: invalid traits count as none.
func Of(metadata string) Traits {
	t, _ := Parse(metadata)
	return t
}

// ForTraffic is Of for a reader that only decides about traffic. It is cheap for most machines: if
// metadata has none of the traits that change a pool, it parses nothing and returns the zero Traits.
func ForTraffic(metadata string) Traits { return ifAny(metadata, trafficKeys) }

// ForEvidence is ForTraffic for the traits that say whether a machine is still at its address.
func ForEvidence(metadata string) Traits { return ifAny(metadata, evidenceKeys) }

// ForProxy is ForTraffic for all traits that a proxy reads.
func ForProxy(metadata string) Traits { return ifAny(metadata, proxyKeys) }

func ifAny(metadata string, keys []string) Traits {
	if !hasAny(metadata, keys) {
		return Traits{}
	}
	return Of(metadata)
}

func hasAny(metadata string, keys []string) bool {
	return strings.Contains(metadata, `"`+Key+`"`) && slices.ContainsFunc(keys, func(key string) bool { return strings.Contains(metadata, key) })
}

// EffectiveWeight returns the weight that applies to the machine. It is 0 for a drained machine.
func (t Traits) EffectiveWeight() int {
	switch {
	case t.Drained:
		return 0
	case t.Weight == nil:
		return DefaultWeight
	}
	return *t.Weight
}

// Traffic returns the EffectiveWeight and the tags in metadata, as ForTraffic finds them.
func Traffic(metadata string) (weight int, tags []string) {
	t := ForTraffic(metadata)
	return t.EffectiveWeight(), t.Tags
}

// HomeOnly returns that trait of metadata. Like Traffic, it is cheap if the trait is absent.
func HomeOnly(metadata string) bool {
	return strings.Contains(metadata, homeOnlyKey) && Of(metadata).HomeOnly
}

// IsUnconfirmed returns the trait Unconfirmed of metadata. Like Traffic, it is cheap if the trait is absent.
func IsUnconfirmed(metadata string) bool {
	return strings.Contains(metadata, unconfirmedKey) && Of(metadata).Unconfirmed
}

// Asleep reports whether a stopping machine with this metadata sleeps. One that also has the trait
// Terminating still runs. Like Traffic, it is cheap if the trait is absent.
func Asleep(metadata string) bool {
	if !strings.Contains(metadata, asleepKey) {
		return false
	}
	t := Of(metadata)
	return t.Asleep && !t.Terminating
}

// RefusesLastResort reports whether metadata sets LastResort to false. Like Traffic, it is cheap if the trait is absent.
func RefusesLastResort(metadata string) bool {
	return strings.Contains(metadata, lastResortKey) && !Of(metadata).IsLastResort()
}

// IsRestored returns the trait Restored of metadata. Like Traffic, it is cheap if the trait is absent.
func IsRestored(metadata string) bool {
	return strings.Contains(metadata, `"restored"`) && Of(metadata).Restored
}

// Shared returns that trait of metadata. Like Traffic, it is cheap if the trait is absent.
func Shared(metadata string) bool {
	return strings.Contains(metadata, `"shared":true`) && Of(metadata).Shared
}

// Routes returns that trait of metadata. Like Traffic, it is cheap if the trait is absent.
func Routes(metadata string) []string {
	if !strings.Contains(metadata, routesKey) {
		return nil
	}
	return Of(metadata).Routes
}

// Edit returns metadata with the traits that change makes of its present ones. Unlike Set, it can
// remove the last trait.
func Edit(metadata string, change func(*Traits)) (string, error) {
	t, err := Parse(metadata)
	if err != nil {
		return "", err
	}
	before := encode(t)
	change(&t)
	if encode(t) == before {
		return metadata, nil
	}
	return replace(metadata, t)
}

// Set returns metadata with t in place of its traits. Other keys in the object under Key stay. The
// zero Traits leave the metadata unchanged. Equal arguments give equal text.
func Set(metadata string, t Traits) (string, error) {
	switch value := encode(t); {
	case value == "{}":
		return metadata, nil
	case metadata == "" && t.Validate() == nil: // the common case, without two more passes of package json
		return `{"` + Key + `":` + value + "}", nil
	}
	return replace(metadata, t)
}

func replace(metadata string, t Traits) (string, error) {
	if err := t.Validate(); err != nil {
		return "", err
	}
	fields := map[string]json.RawMessage{}
	if metadata != "" {
		if err := json.Unmarshal([]byte(metadata), &fields); err != nil || fields == nil {
			return "", errNoObject
		}
	}
	var others map[string]json.RawMessage
	if had := fields[Key]; had != nil && json.Unmarshal(had, &others) != nil {
		return "", fmt.Errorf("the metadata key %q is reserved for weight, tags and source: rename your key", Key)
	}
	maps.DeleteFunc(others, func(key string, _ json.RawMessage) bool {
		return slices.ContainsFunc(keys, func(known string) bool { return strings.EqualFold(key, known) })
	})
	switch value := encode(t); {
	case value == "{}" && len(others) == 0:
		delete(fields, Key)
	case value == "{}":
		fields[Key] = json.RawMessage(encode(others))
	case len(others) == 0:
		fields[Key] = json.RawMessage(value)
	default:
		fields[Key] = json.RawMessage(strings.TrimSuffix(value, "}") + "," + strings.TrimPrefix(encode(others), "{"))
	}
	if len(fields) == 0 {
		return "", nil
	}
	return encode(fields), nil
}

// encode returns v as JSON, and leaves <, > and & in users' text as they are.
func encode(v any) string {
	var out strings.Builder
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // cannot fail for traits, or for JSON that was just parsed
	return strings.TrimSuffix(out.String(), "\n")
}
