package config

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

// Settings is TOML whose keys replace those of a configuration file. The zero value changes nothing.
type Settings struct {
	File string // its name in error messages
	Text []byte
}

// fixedKeys say who a process is and where its state lies. Joining decides them.
var fixedKeys = []string{"fleet", "region", "node", "generation", "data", "tls.cert", "tls.key", "tls.ca"}

// variable matches ${NAME} and $${NAME}, and a colon after them.
var variable = regexp.MustCompile(`(\$?)\$\{([A-Za-z_][A-Za-z0-9_]*)\}(:?)`)

// ExpandSettings replaces each ${NAME} in text by the value from getenv, except in comment lines.
// $${NAME} stands for the text ${NAME}. An IPv6 address before a colon gets brackets.
func ExpandSettings(file string, text []byte, getenv func(string) string) (Settings, error) {
	s := Settings{File: file}
	for i, line := range slices.Collect(strings.Lines(string(text))) {
		done := 0
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			for _, at := range variable.FindAllStringIndex(line, -1) {
				value, err := expand(line[at[0]:at[1]], getenv)
				if err == nil && len(s.Text)+len(value) > configfile.MaxSize {
					err = fmt.Errorf("with its variables, the file is over the limit of %d bytes", configfile.MaxSize)
				}
				if err != nil {
					return Settings{}, configfile.Problems{{File: file, Line: i + 1, Column: at[0] + 1, Text: err.Error()}}
				}
				s.Text = append(s.Text, line[done:at[0]]+value...)
				done = at[1]
			}
		}
		s.Text = append(s.Text, line[done:]...)
	}
	return s, nil
}

// expand returns the replacement for one match of variable.
func expand(match string, getenv func(string) string) (string, error) {
	parts := variable.FindStringSubmatch(match)
	name := parts[2]
	colon := parts[3]
	value := getenv(name)
	ip, _ := netip.ParseAddr(value) // most values are no address
	switch {
	case parts[1] != "":
		return match[1:], nil
	case value == "":
		return "", fmt.Errorf("the environment variable %s is empty: set it, or write $${%[1]s} to keep the text", name)
	case strings.ContainsAny(value, "\"'\\\r\n"):
		return "", fmt.Errorf("the environment variable %s contains a quote, backslash or line break: remove it", name)
	case ip.Is6() && colon != "":
		return "[" + value + "]:", nil
	}
	return value + colon, nil
}

// Probes returns the value of the key probes, which a process needs before it has a configuration file.
// It reports every key that the role does not have.
func (s Settings) Probes(role Role) (string, error) {
	f := defaults(role)
	if err := configfile.Decode(s.File, s.Text, f); err != nil {
		return "", err
	}
	var problems findings
	problems.probes(f.Shared().Probes)
	return f.Shared().Probes, s.locate(problems)
}

// Apply changes f, and checks the result. A list replaces the whole list.
func (s Settings) Apply(f File) error {
	if len(s.Text) == 0 {
		return nil
	}
	fixed := map[string]string{}
	for _, field := range configfile.Fields(f) {
		if slices.Contains(fixedKeys, field.Key) {
			fixed[field.Key] = field.Value.String()
		}
	}
	if err := configfile.Decode(s.File, s.Text, f); err != nil {
		return err
	}
	problems := slices.Concat(f.check(), shellPaths(f), sharedPorts(f))
	for _, field := range configfile.Fields(f) {
		if old, ok := fixed[field.Key]; ok && old != field.Value.String() {
			problems.add(field.Key, errors.New("joining sets this key: remove it"))
		}
	}
	return s.locate(problems)
}

func (s Settings) locate(problems []configfile.Problem) error {
	if len(problems) == 0 {
		return nil
	}
	return configfile.Locate(s.File, s.Text, problems)
}
