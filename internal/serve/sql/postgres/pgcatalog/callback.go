package pgcatalog

import (
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// The limits of a call. Nothing interrupts a function, so its work is bounded.
const (
	maxArguments = 256 << 10 // bytes
	maxPattern   = 1000      // bytes
	maxSeries    = 10_000
)

type values = []record.Value

// callbacks returns the functions that the translated statement calls.
func (c *catalog) callbacks() map[string]mergedsql.Function {
	return map[string]mergedsql.Function{
		"joined": c.callback(0, func(values) (any, error) {
			if c.joined++; c.joined > maxJoined {
				return nil, sqlstate.OverLimit.Errorf("the statement joins more than %d rows of the system catalog", maxJoined)
			}
			return true, nil
		}),
		"convert": c.callback(3, func(a values) (any, error) {
			v, err := c.convert(a[0], pgselect.Kind(a[1].Data), pgselect.Kind(a[2].Data))
			return v.Any(), err
		}),
		"oid_of": c.callback(2, func(a values) (any, error) {
			v, err := c.oidOf(pgselect.Kind(a[0].Data), a[1].Data)
			return v.Any(), err
		}),
		"quote_ident":          c.callback(1, func(a values) (any, error) { return quoteIdent(a[0].Data), nil }),
		"parse_ident":          c.callback(1, func(a values) (any, error) { return toJSON(parseIdent(a[0].Data)), nil }),
		"string_to_array":      c.callback(2, func(a values) (any, error) { return toJSON(strings.Split(a[0].Data, a[1].Data)), nil }),
		"regexp_match":         c.callback(2, func(a values) (any, error) { return c.match(a[0].Data, "(?s)"+a[1].Data) }),
		"regexp_imatch":        c.callback(2, func(a values) (any, error) { return c.match(a[0].Data, "(?si)"+a[1].Data) }),
		"like_match":           c.callback(2, func(a values) (any, error) { return c.match(a[0].Data, "(?s)"+likePattern(a)) }),
		"like_imatch":          c.callback(2, func(a values) (any, error) { return c.match(a[0].Data, "(?si)"+likePattern(a)) }),
		"generate_series":      c.callback(2, series),
		"substring_of":         c.callback(2, substring),
		"format_text":          c.callback(1, format),
		"has_privilege":        c.callback(2, c.hasPrivilege),
		"current_setting":      c.callback(1, c.setting),
		"set_config":           c.callback(1, c.refuseSet),
		"pg_get_viewdef":       c.ofRelation(viewDefinition),
		"pg_get_indexdef":      c.ofRelation(indexDefinition),
		"pg_get_constraintdef": c.ofRelation(constraintDefinition),
	}
}

// callback makes a function that needs n arguments, and is NULL if one of those is.
func (c *catalog) callback(n int, f func(values) (any, error)) mergedsql.Function {
	return func(args values) (record.Value, error) {
		size := 0
		for _, arg := range args {
			size += len(arg.Data)
		}
		var v any
		var err error
		switch {
		case len(args) < n:
			err = sqlstate.UnknownFunction.Errorf("a function has too few arguments")
		case size > maxArguments:
			err = sqlstate.OverLimit.Errorf("the arguments of a function have more than %d bytes", maxArguments)
		case !slices.ContainsFunc(args[:n], func(v record.Value) bool { return v.Type == record.Null }):
			v, err = f(args)
		}
		if err != nil {
			c.failure = err
		}
		return record.Of(v), err
	}
}

func (c *catalog) match(s, pattern string) (any, error) {
	if len(pattern) > maxPattern {
		return nil, sqlstate.OverLimit.Errorf("a pattern has more than %d bytes", maxPattern)
	}
	if c.patterns[pattern] == nil {
		compiled, err := regexp.Compile(pattern)
		if err != nil {
			return nil, sqlstate.BadData.Errorf("%v", err)
		}
		if len(c.patterns) > 16 {
			clear(c.patterns)
		}
		c.patterns[pattern] = compiled
	}
	return c.patterns[pattern].MatchString(s), nil
}

// likePattern returns the regular expression for the arguments of LIKE: text, pattern and ESCAPE.
func likePattern(a values) string {
	escape, escaped := `\`, false
	if len(a) > 2 {
		escape = a[2].Data
	}
	var b strings.Builder
	for _, r := range a[1].Data {
		switch s := string(r); {
		case !escaped && s == escape:
			escaped = true
			continue
		case !escaped && s == "%":
			b.WriteString(".*")
		case !escaped && s == "_":
			b.WriteString(".")
		default:
			b.WriteString(regexp.QuoteMeta(s))
		}
		escaped = false
	}
	return "^" + b.String() + "$"
}

func series(a values) (any, error) {
	list := []int64{}
	for i := a[0].Int; i <= a[1].Int; i++ {
		if list = append(list, i); len(list) > maxSeries {
			return nil, sqlstate.OverLimit.Errorf("generate_series() would return more than %d numbers", maxSeries)
		}
	}
	return toJSON(list), nil
}

// substring differs from SQLite's in positions below 1, which do not count from the end.
func substring(a values) (any, error) {
	var out []rune
	for i, r := range []rune(a[0].Data) {
		if at := int64(i + 1); at >= a[1].Int && (len(a) < 3 || at-a[1].Int < a[2].Int) {
			out = append(out, r)
		}
	}
	return string(out), nil
}

var formatMark = regexp.MustCompile(`%.?`)

func format(a values) (any, error) {
	var err error
	result := formatMark.ReplaceAllStringFunc(a[0].Data, func(mark string) string {
		if mark == "%%" {
			return "%"
		}
		if a = a[min(1, len(a)):]; len(a) == 0 || mark != "%s" && mark != "%I" && mark != "%L" {
			err = sqlstate.BadData.Errorf("format() supports only %%s, %%I and %%L, each with an argument")
			return ""
		}
		return map[string]string{"%s": a[0].Data, "%I": quoteIdent(a[0].Data), "%L": schema.Literal(a[0])}[mark]
	})
	return result, err
}

func (c *catalog) setting(a values) (any, error) {
	if value, ok := c.settings()[strings.ToLower(a[0].Data)]; ok {
		return value, nil
	}
	if len(a) > 1 && strings.HasPrefix(a[1].Data, "t") { // missing_ok
		return nil, nil
	}
	return nil, sqlstate.UnknownObject.Errorf("unknown setting %.80q", a[0].Data)
}

// refuseSet is set_config. A driver that tries to turn a feature off learns that it does not exist.
func (c *catalog) refuseSet(a values) (any, error) {
	if _, err := c.setting(a[:1]); err != nil {
		return nil, err
	}
	return nil, sqlstate.NotSupported.Errorf("set_config is not supported").WithHint("Use SET.")
}

// hasPrivilege reports whether the session has one of the privileges in the last argument. They are the same for all tables.
func (c *catalog) hasPrivilege(a values) (any, error) {
	has := []string{"SELECT", "USAGE", "CONNECT"}
	if c.session.Settings["transaction_read_only"] != "on" {
		has = append(has, "INSERT", "UPDATE", "DELETE")
	}
	return slices.ContainsFunc(strings.Split(strings.ToUpper(a[len(a)-1].Data), ","), func(p string) bool {
		return slices.Contains(has, strings.TrimSpace(p))
	}), nil
}

// ofRelation makes a function whose first argument is an OID. It is NULL if no relation has that OID.
func (c *catalog) ofRelation(f func(*relation, values) any) mergedsql.Function {
	return c.callback(1, func(a values) (any, error) {
		m, err := c.load()
		if err != nil || m.byOID[a[0].Int] == nil {
			return nil, err
		}
		return f(m.byOID[a[0].Int], a), nil
	})
}

// indexDefinition returns the CREATE INDEX, or one column if there is a position that is not 0.
func indexDefinition(r *relation, a values) any {
	switch {
	case r.kind != "i":
		return nil
	case len(a) == 1 || a[1].Int == 0:
		return r.indexDefinition()
	case a[1].Int > 0 && a[1].Int <= int64(len(r.columns)):
		return r.columns[a[1].Int-1].definition
	}
	return ""
}

func constraintDefinition(r *relation, _ values) any {
	switch r.constraint {
	case "p":
		return "PRIMARY KEY " + r.keyList()
	case "u":
		return "UNIQUE " + r.keyList()
	case "c":
		return "CHECK (" + r.condition + ")"
	}
	return nil
}

func viewDefinition(r *relation, _ values) any {
	if r.kind != "v" {
		return nil
	}
	return r.condition
}
