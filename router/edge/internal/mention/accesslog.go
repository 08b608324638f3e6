package mention

import (
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// Logs is what the directives access_log of one block of nginx say. Of several, the greatest applies.
type Logs int

// The values of Logs.
const (
	LogsUnset Logs = iota
	LogsOn
	LogsOff
)

var (
	accessLog = regexp.MustCompile(`^access_log\s+(["']?off["']?\s*;)?`)
	httpBlock = regexp.MustCompile(`(?s)^http(?:\s|#[^\n]*)*\{(.*)\}$`)
)

// LogsIn returns what some statements of nginx say about access logs.
func LogsIn(statements []string) (logs Logs) {
	for _, statement := range statements {
		if m := accessLog.FindStringSubmatch(statement); m != nil && m[1] != "" {
			return LogsOff
		} else if m != nil {
			logs = LogsOn
		}
	}
	return logs
}

// outline is what a file of nginx has outside all blocks but http.
type outline struct {
	logs     Logs
	includes []string
}

func (o outline) included() []string { return o.includes }

func outlineOf(text string) (o outline) {
	statements := settings.NginxStatements(text)
	for _, statement := range statements {
		if m := httpBlock.FindStringSubmatch(statement); m != nil {
			statements = append(statements, settings.NginxStatements(m[1])...)
		}
	}
	for _, statement := range statements {
		if m := include.FindStringSubmatch(statement); m != nil && strings.HasPrefix(statement, "include") {
			o.includes = append(o.includes, m[1])
		}
	}
	o.logs = LogsIn(statements)
	return o
}

// LogScanner reads a file again only if it has changed. The zero value is ready. Not safe for concurrent use.
type LogScanner struct{ files tree[outline] }

// AccessLogs returns what the block http of nginx says about access logs. Its arguments are those of [Scanner.Apps].
func (s *LogScanner) AccessLogs(output string, patterns []string) (logs Logs) {
	s.files = s.files.reread(output, patterns, outlineOf)
	for _, o := range s.files {
		logs = max(logs, o.logs)
	}
	return logs
}
