package postgres

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// The settings that have an effect.
const (
	settingRegions      = "firebreak.regions"
	settingApp          = "firebreak.app"
	settingReduce       = "firebreak.reduce"
	settingPartial      = "firebreak.partial"
	statementTimeout    = "statement_timeout"
	transactionReadOnly = "transaction_read_only"
	defaultReadOnly     = "default_transaction_read_only"

	transactionIsolation = "transaction_isolation"
	defaultIsolation     = "default_transaction_isolation"
)

const (
	defaultTimeout = 5 * time.Second
	maxTimeout     = time.Minute
	maxSetting     = 64 << 10
)

// setting is a setting that a client can show and set.
type setting struct {
	value    string
	check    func(string) (string, error) // returns the value as SHOW has it; nil accepts any, to no effect
	reported string                       // the name under which clients are told each change; empty if they are not
}

var known = map[string]setting{
	settingRegions:       {"", regionList, ""},
	settingApp:           {"", appName, ""},
	settingReduce:        {},
	settingPartial:       {"off", boolean, ""},
	statementTimeout:     {"0", duration, ""},
	transactionReadOnly:  {"", boolean, ""}, // the default is that of the next setting
	defaultReadOnly:      {"off", boolean, defaultReadOnly},
	transactionIsolation: {"", isolation, ""}, // the default is that of the next setting
	defaultIsolation:     {"read committed", isolation, ""},

	"application_name":            {"", nil, "application_name"},
	"client_encoding":             {"UTF8", only("UTF8", "UTF-8", "UNICODE", "SQL_ASCII"), "client_encoding"},
	"datestyle":                   {"ISO, MDY", always("ISO, MDY"), "DateStyle"},
	"in_hot_standby":              {"off", only("off"), "in_hot_standby"},
	"integer_datetimes":           {"on", only("on"), "integer_datetimes"},
	"intervalstyle":               {"postgres", nil, "IntervalStyle"},
	"is_superuser":                {"off", only("off"), "is_superuser"},
	"server_encoding":             {"UTF8", only("UTF8"), "server_encoding"},
	"server_version":              {"15.0", only("15.0"), "server_version"},
	"standard_conforming_strings": {"on", only("on", "true"), "standard_conforming_strings"},
	"timezone":                    {"UTC", always("UTC"), "TimeZone"},
	"bytea_output":                {"hex", only("hex"), ""},
	"client_min_messages":         {value: "notice"},
	"extra_float_digits":          {value: "1"},
	"max_identifier_length":       {"255", only("255"), ""},
	"search_path":                 {value: `"$user", public`},
	"server_version_num":          {"150000", only("150000"), ""},
}

// only accepts these spellings of one value.
func only(spellings ...string) func(string) (string, error) {
	return func(v string) (string, error) {
		if !slices.ContainsFunc(spellings, func(s string) bool { return strings.EqualFold(s, strings.Trim(v, "'")) }) {
			return "", sqlstate.NotSupported.Errorf("the value is fixed at %s", spellings[0])
		}
		return spellings[0], nil
	}
}

// always accepts any value and keeps its own. It is for settings of types that no result has.
func always(value string) func(string) (string, error) {
	return func(string) (string, error) { return value, nil }
}

func boolean(v string) (string, error) {
	switch strings.ToLower(v) {
	case "on", "true", "yes", "1":
		return "on", nil
	case "off", "false", "no", "0":
		return "off", nil
	}
	return "", sqlstate.BadSetting.Errorf("want on or off")
}

func isolation(v string) (string, error) {
	switch v = strings.ToLower(v); v {
	case "read uncommitted", "read committed", "repeatable read", "serializable":
		return v, nil
	}
	return "", sqlstate.BadSetting.Errorf("want read committed, repeatable read or serializable")
}

func duration(v string) (string, error) {
	if d, err := parseDuration(v); err != nil || d < 0 {
		return "", sqlstate.BadSetting.Errorf("want milliseconds, or a duration such as 30s")
	}
	return v, nil
}

func parseDuration(v string) (time.Duration, error) {
	if _, err := strconv.Atoi(v); err == nil {
		v += "ms"
	}
	return time.ParseDuration(strings.Replace(strings.ReplaceAll(v, " ", ""), "min", "m", 1))
}

func regionList(v string) (string, error) {
	names := splitList(v)
	for _, name := range names {
		if err := fleet.Region(name).Check(); err != nil {
			return "", sqlstate.BadSetting.Errorf("%v", err)
		}
	}
	return strings.Join(names, ","), nil
}

func splitList(v string) []string {
	return strings.FieldsFunc(v, func(r rune) bool { return r == ',' || r == ' ' })
}

func appName(v string) (string, error) {
	if err := fleet.App(v).Check(); v != "" && err != nil {
		return "", sqlstate.BadSetting.Errorf("%v", err)
	}
	return v, nil
}
