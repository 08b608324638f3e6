package files

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// checkTable is the table [check], or the line check = "…".
type checkTable struct {
	line *string // nil for a table

	Kind     string `toml:"kind" aka:"type,tcp,grpc"`
	Path     string `toml:"path" aka:"http,url"`
	Host     string `toml:"host"`
	Status   any    `toml:"status" aka:"expect,code,codes"` // a string, a number, or a list of them
	Header   any    `toml:"header" aka:"headers"`           // a table; anything else gets an example
	Service  string `toml:"service"`
	Command  any    `toml:"command" aka:"args,script,cmd"` // a list gets an example
	Interval any    `toml:"interval"`                      // a number gets the same remedy as a text without a unit
	Timeout  any    `toml:"timeout"`
	Passes   int    `toml:"passes" aka:"rise,success_before_passing"`
	Failures int    `toml:"failures" aka:"fall,retries,failures_before_critical"`
}

// UnmarshalText receives the line check = "…".
func (t *checkTable) UnmarshalText(text []byte) error {
	t.line = new(string(text))
	return nil
}

// tableLine matches the line that opens the table [check].
var tableLine = regexp.MustCompile(`(?m)^[ \t]*\[[ \t]*check[ \t]*\]`)

// decode reads the keys, and returns the problems other than the keys that it ignores. It adds
// remedies for a file that mixes the line check = "…" with the table or its keys.
func (p *parser) decode(k *keys) configfile.Problems {
	problems, _ := errors.AsType[configfile.Problems](configfile.Decode(p.path, p.text, k))
	hasLine := k.Check != nil && k.Check.line != nil
	for i, problem := range problems {
		switch key := problem.Key; {
		case key == "check.check", hasLine && key == "check" && tableLine.Match(p.text):
			problems[i].Text = `the file has both a line check = "…" and a table [check]: use one of the two`
			problems[i].Unknown = false // the check would not be what the file says
		case hasLine && (strings.HasPrefix(key, "check.") || slices.Contains([]string{"interval", "timeout", "passes", "failures"}, key)):
			problems[i].Text = `the line check = "…" cannot have settings: write a table [check] instead, ` +
				`with this setting and a line such as path = "/healthz" or kind = "tcp"`
			problems[i].Unknown = false
		case key == "check" && strings.HasPrefix(problem.Text, "cannot "):
			problems[i].Text = `want one [check] table, or a string such as "http:/healthz"`
		}
	}
	if slices.ContainsFunc(problems, func(problem configfile.Problem) bool { return !isIgnorable(problem) }) {
		return problems
	}
	p.ignored = problems
	return nil
}

// isIgnorable reports whether a machine can be published despite a problem. Ignoring a misspelt address
// would give it the host's, where another program may have its port. Ignoring a misspelt enable would
// publish a private machine.
func isIgnorable(problem configfile.Problem) bool {
	return problem.Unknown && problem.Suggestion != "address" && problem.Suggestion != "enable"
}

func (p *parser) check(t *checkTable) check.Check {
	if t == nil {
		return check.Check{}
	}
	if t.line != nil {
		c, err := check.Parse(*t.line)
		p.add("check", err)
		return c
	}
	command, isText := t.Command.(string)
	if !isText && t.Command != nil {
		p.add("check.command", errors.New(`want one shell command as a string, such as command = "pg_isready -q"`))
		return check.Check{}
	}
	c := check.Check{
		Kind: check.Kind(strings.ToLower(t.Kind)), Service: t.Service, Path: t.Path, Host: t.Host, Command: command,
		Interval: p.duration("check.interval", t.Interval), Timeout: p.duration("check.timeout", t.Timeout),
		Passes: t.Passes, Failures: t.Failures, Status: statusText(t.Status),
	}
	c = p.withHeader(c, t.Header)
	switch {
	case c.Kind != "":
	case c.Command != "":
		c.Kind = check.Command
	case c.Path != "" || c.Host != "" || c.Status != "" || c.Header != "":
		c.Kind = check.HTTP
	default:
		c.Kind = check.TCP
	}
	p.add("check", c.Validate())
	return c
}

// statusText returns the key check.status in the form of check.Check.Status.
func statusText(value any) string {
	switch value := value.(type) {
	case nil:
		return ""
	case []any:
		var parts []string
		for _, part := range value {
			parts = append(parts, fmt.Sprint(part))
		}
		return strings.Join(parts, ",")
	}
	return fmt.Sprint(value)
}

func (p *parser) duration(key string, value any) time.Duration {
	if value == nil {
		return 0
	}
	text := fmt.Sprint(value)
	d, err := time.ParseDuration(strings.ReplaceAll(text, " ", ""))
	if err != nil || d == 0 {
		p.add(key, fmt.Errorf(`%q: want a duration with its unit, such as "5s" or "500ms"`, text))
	}
	return d
}
