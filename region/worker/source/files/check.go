package files

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// checkTable is the table [check].
type checkTable struct {
	Kind     string `toml:"kind" aka:"type,tcp,grpc"`
	Path     string `toml:"path" aka:"http,url"`
	Host     string `toml:"host"`
	Service  string `toml:"service"`
	Command  string `toml:"command" aka:"args,script,cmd"`
	Interval any    `toml:"interval"` // a number gets the same remedy as a text without a unit
	Timeout  any    `toml:"timeout"`
	Passes   int    `toml:"passes" aka:"rise,success_before_passing"`
	Failures int    `toml:"failures" aka:"fall,retries,failures_before_critical"`
}

func (p *parser) shortCheck(value any) (c check.Check) {
	err := errors.New(`want one table [check], or a text such as "http:/healthz"`)
	if text, ok := value.(string); ok {
		c, err = check.Parse(text)
	}
	p.add("check", err)
	return c
}

func (p *parser) check(t checkTable) check.Check {
	c := check.Check{
		Kind: check.Kind(strings.ToLower(t.Kind)), Service: t.Service, Path: t.Path, Host: t.Host, Command: t.Command,
		Interval: p.duration("check.interval", t.Interval), Timeout: p.duration("check.timeout", t.Timeout),
		Passes: t.Passes, Failures: t.Failures,
	}
	switch {
	case c.Kind != "":
	case c.Command != "":
		c.Kind = check.Command
	case c.Path != "" || c.Host != "":
		c.Kind = check.HTTP
	default:
		c.Kind = check.TCP
	}
	p.add("check", c.Validate())
	return c
}

func (p *parser) duration(key string, value any) time.Duration {
	if value == nil {
		return 0
	}
	text := fmt.Sprint(value)
	d, err := time.ParseDuration(strings.ReplaceAll(text, " ", ""))
	if err != nil || d == 0 {
		p.add(key, fmt.Errorf(`%q: want a time with its unit, such as "5s" or "500ms"`, text))
	}
	return d
}
