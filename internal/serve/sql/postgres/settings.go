package postgres

import (
	"cmp"
	"maps"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// settings are the values of one session. Each map has only what differs from the default.
type settings struct {
	router, readOnly bool
	merged           bool              // the session uses a router's database merged
	startup          map[string]string // what RESET returns to; nil while the session starts
	committed        map[string]string // what a rollback returns to
	current          map[string]string
	local            map[string]string // of SET LOCAL, until the transaction ends
	reported         map[string]string // what the client was told
}

// newSettings applies the parameters of a startup message.
func newSettings(router, readOnly bool, database string, parameters map[string]string) (*settings, error) {
	s := &settings{
		router: router, readOnly: readOnly, merged: router && database == mergedDatabase,
		current: map[string]string{}, local: map[string]string{}, reported: map[string]string{},
	}
	wanted := maps.Clone(parameters)
	for _, option := range splitOptions(parameters["options"]) {
		if option != "-c" {
			name, value, _ := strings.Cut(strings.TrimLeft(strings.TrimPrefix(option, "-c"), "-"), "=")
			wanted[name] = value
		}
	}
	for name, value := range wanted {
		name = strings.ToLower(name)
		// A client learns from the server's answer that the encoding is UTF-8.
		if _, ok := known[name]; ok && name != "client_encoding" || isOurs(name) {
			if err := s.set(name, value, false); err != nil {
				return nil, err
			}
		}
	}
	s.startup, s.committed = maps.Clone(s.current), maps.Clone(s.current)
	return s, nil
}

// splitOptions splits at spaces, except for those after a backslash.
func splitOptions(options string) []string {
	words := strings.Fields(strings.NewReplacer(`\\`, `\`, `\ `, "\x00").Replace(options))
	for i, word := range words {
		words[i] = strings.ReplaceAll(word, "\x00", " ")
	}
	return words
}

// isMode reports whether a setting belongs to one transaction.
func isMode(name string) bool { return strings.HasPrefix(name, "transaction_") }

func isOurs(name string) bool { return strings.HasPrefix(name, "firebreak.") }

func (s *settings) get(name string) string {
	if s.readOnly && (name == transactionReadOnly || name == defaultReadOnly) {
		return "on"
	}
	for _, values := range [...]map[string]string{s.local, s.current} {
		if v, ok := values[name]; ok {
			return v
		}
	}
	if isMode(name) {
		return s.get("default_" + name)
	}
	return known[name].value
}

func (s *settings) all() map[string]string {
	values := map[string]string{}
	for name := range known {
		if s.router || !isOurs(name) {
			values[name] = s.get(name)
		}
	}
	return values
}

// checkName returns an error if the session has no such setting.
func (s *settings) checkName(name string) error {
	switch _, ok := known[name]; {
	case isOurs(name) && !s.router:
		return sqlstate.UnknownObject.Errorf("%.60s works only on a router", name).WithHint("A node answers only for its own region.")
	case isOurs(name) && !ok:
		return sqlstate.UnknownObject.Errorf("unknown setting %.60s", name).
			WithHint("The settings are %s, %s, %s and %s.", settingRegions, settingApp, settingReduce, settingPartial)
	case !ok:
		return sqlstate.UnknownObject.Errorf("unknown setting %.60s", name)
	}
	return nil
}

func (s *settings) set(name, value string, local bool) (err error) {
	if err := s.checkName(name); err != nil {
		return err
	}
	if err := s.checkMerged(name, value); err != nil {
		return err
	}
	if len(value) > maxSetting {
		return sqlstate.OverLimit.Errorf("%s: the value has %d bytes, over the limit of %d", name, len(value), maxSetting)
	}
	if check := known[name].check; check != nil {
		if value, err = check(value); err != nil {
			return errorOf(err).In(name)
		}
	}
	if isOurs(name) && !local && s.startup != nil && value != s.atStart(name) {
		return sqlstate.NotSupported.Errorf("%s needs SET LOCAL: a connection pool would pass a plain SET on to other clients", name).
			WithHint("Write SET LOCAL after BEGIN, or in the same query as your SELECT.")
	}
	if local || isMode(name) {
		s.local[name] = value
	} else {
		s.current[name] = value
		delete(s.local, name)
	}
	return nil
}

// atStart returns the value that a setting had when the session began.
func (s *settings) atStart(name string) string {
	return (&settings{current: s.startup}).get(name)
}

func (s *settings) resetAll() {
	s.current = maps.Clone(s.startup)
	maps.DeleteFunc(s.local, func(name, _ string) bool { return !isMode(name) })
}

func (s *settings) commit() {
	s.committed = maps.Clone(s.current)
	clear(s.local)
}

func (s *settings) rollback() {
	s.current = maps.Clone(s.committed)
	clear(s.local)
}

// unreported returns the changes of which the client must be told.
func (s *settings) unreported() (changes map[string]string) {
	changes = map[string]string{}
	for name, k := range known {
		if k.reported == "" {
			continue
		}
		if told, ok := s.reported[name]; !ok || told != s.get(name) {
			s.reported[name], changes[k.reported] = s.get(name), cString(s.get(name))
		}
	}
	return changes
}

// timeout returns the limit for one statement.
func (s *settings) timeout() time.Duration {
	d, _ := parseDuration(s.get(statementTimeout)) // set has checked it
	return min(cmp.Or(d, defaultTimeout), maxTimeout)
}

func (s *settings) scope() Scope {
	return Scope{
		Regions: splitList(s.get(settingRegions)), App: s.get(settingApp), Merged: s.merged,
		Partial: s.get(settingPartial) == "on",
	}
}
