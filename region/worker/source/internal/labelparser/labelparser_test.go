package labelparser

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// pairs reads "KEY=VALUE KEY=VALUE". A key that starts with "." or "-" gets "firebreak" before it.
func pairs(text string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		if key[0] == '.' || key[0] == '-' {
			key = "firebreak" + key
		}
		all[key] = value
	}
	return all
}

// parse reads pairs as meta if the first key starts with "-", and else as labels.
func parse(text string) (Settings, error) {
	p := Labels("port", "port.NAME")
	if text[0] == '-' {
		p = Meta("port")
	}
	return p.Parse(pairs(text), func(name, value string) error { return errors.New("own " + name + " " + value) })
}

func TestLabelsAndMetaHaveTheSameKeys(t *testing.T) {
	want := Settings{
		App: "Web", Weight: new(0), Tags: []string{"a", "b"}, HomeOnly: true, NoLastResort: true,
		Check: check.Check{
			Kind: check.HTTP, Path: "/up", Service: "admin", Host: "shop.example", Status: "200,204",
			Header: "A: 1\nX-Forwarded-Proto: https\n", Interval: time.Second, Timeout: time.Minute, Passes: 2, Failures: 3,
		},
	}
	for _, text := range []string{
		`.app=Web .enable .weight=0 .tags=b,a,,b .home_only .last_resort=false .check=http:/up .check.service=admin
		.check.host=shop.example .check.status=200,204 .check.header.x-forwarded-proto=https .check.header.A=1
		.check.interval=1s .check.timeout=1m .check.passes=2 .check.failures=3 team=shop firebrake.team=shop`,
		`-app=Web -enable=1 -weight=0 -tags=b,a,,b -home_only=true -last-resort=false -check=http:/up -check-service=admin
		-check-host=shop.example -check-status=200,204 -check_header_x_forwarded_proto=https -check-header-A=1
		FIREBREAK_CHECK_INTERVAL=1s -check-timeout=1m -check-passes=2 -check-failures=3 team=shop`,
	} {
		got, err := parse(text)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
	}
}

func TestAnInvalidValueIsAnErrorWithItsRemedy(t *testing.T) {
	for text, want := range map[string]string{
		".app=":                         `label firebreak.app="": want the name`,
		".last_resort=never":            "want true or false",
		".app=a .enabled=false":         "label firebreak.enabled: no such label: change it to firebreak.enable",
		".enable=maybe .weight=-1":      `true or false; label firebreak.weight="-1": want a whole number`,
		".tags=a\x1bb":                  "without control characters",
		".check=command:true":           "want http:/PATH",
		".check=tcp .check.interval=5":  "such as 5s",
		".check=tcp .check.passes=0":    "1 or more",
		".check=tcp .check.status=200":  "only HTTP checks",
		".check=http .check.status=2xx": "such as 200 or",
		".check.timeout=1s .chek=tcp":   "has no check: add a label such as firebreak.check=http:/healthz; label firebreak.chek",
		".port.Admin=1":                 `label firebreak.port.Admin="1": own port.Admin 1`,
		"-weight=65536":                 `meta firebreak-weight = "65536": want a whole number`,
		"-home-only=":                   "not empty",
		"-port=${PORT}":                 "has no ${…}",
		"-check-status=200":             "firebreak-check = ",
	} {
		if _, err := parse(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestAnUnknownKeyOnlyWarns(t *testing.T) {
	for text, want := range map[string]string{
		".ap=web .weight=2":                "label firebreak.ap: no such label: change it to firebreak.app",
		"Firebreak.App=web .weight=2":      "change it to firebreak.app",
		"firebrake.app=web .weight=2":      "change it to firebreak.app",
		".home-only=true .weight=2":        "change it to firebreak.home_only",
		".check.command=true .weight=2":    "firebreak.check.command: no such label",
		".check.headers.Token=a .weight=2": "change it to firebreak.check.header.NAME",
		".address=192.0.2.1 .weight=2":     `want "firebreak." followed by one of app, `,
		"-lastresort= -weight=2":           "meta firebreak-lastresort: no such key: change it to firebreak-last-resort",
		"-colour=red -weight=2":            "home-only, last-resort, check, check-service",
	} {
		got, err := parse(text)
		if diff := cmp.Diff(Settings{Weight: new(2), Ignored: got.Ignored}, got); diff != "" || err != nil {
			t.Errorf("%q: %v (-want +got):\n%s", text, err, diff)
		}
		if !strings.Contains(got.Ignored, want) {
			t.Errorf("%q warns %q, want %q", text, got.Ignored, want)
		}
	}
}

func TestNoMessageHasTheValueOfAHeader(t *testing.T) {
	for _, text := range []string{
		".check.header.Token=secret", ".check=tcp .check.header.Token=secret", ".check=http .check.header.Token=secret\x00",
		".check=http .check.header.a=secret .check.header.A=secret", ".check=http .check.header=Token:secret",
		".check=http .check.header.Token:secret", ".check=http .check.headr.Token=secret",
		"-check=http -check-header-token=secret${A}",
	} {
		s, err := parse(text)
		if got := fmt.Sprint(err, s.Ignored); err == nil && s.Ignored == "" || strings.Contains(got, "secret") {
			t.Errorf("%q: %s", text, got)
		}
	}
}

func TestOnlyAValidFalseDisables(t *testing.T) {
	for text, want := range map[string]bool{
		".enable=false .weight=x": true, "Firebreak_Enable=0": true, ".enable": false, ".enable=no": false, ".app=a": false,
	} {
		if got := Labels().Disabled(pairs(text)) || Meta().Disabled(pairs(text)); got != want {
			t.Errorf("%q disables: %v, want %v", text, got, want)
		}
	}
}

func TestApplyKeepsWhatIsNotSet(t *testing.T) {
	m := worker.Machine{App: "web", Weight: new(3), Tags: []string{"b"}, Ignored: "first"}
	Settings{Tags: []string{"a", "b"}, Ignored: "second"}.Apply(&m)
	want := worker.Machine{App: "web", Weight: new(3), Tags: []string{"a", "b"}, Ignored: "first; second"}
	if diff := cmp.Diff(want, m); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// No key runs a command, gives an invalid check, or puts a control character into a message.
func FuzzParse(f *testing.F) {
	f.Add(".check", "http:/healthz", ".check.header.A", "b")
	f.Add("-check", "https", "_check_status", "200-299")
	f.Add(".tags", "a,b", ".\x1b", "")
	f.Fuzz(func(t *testing.T, key1, value1, key2, value2 string) {
		all := map[string]string{"firebreak" + key1: value1, "firebreak" + key2: value2}
		for _, p := range []Parser{Labels("port.NAME"), Meta("service")} {
			s, err := p.Parse(all, func(string, string) error { return nil })
			if s.Check.Command != "" || s.Check.Validate() != nil || strings.ContainsAny(fmt.Sprint(err, s.Ignored), "\n\x1b") {
				t.Errorf("%+v, %v", s, err)
			}
		}
	})
}
