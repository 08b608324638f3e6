package mention

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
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
type LogScanner struct{ parsed map[listing.File]outline }

// AccessLogs returns what the block http of nginx says about access logs. Its arguments are those of [Scanner.Apps].
func (s *LogScanner) AccessLogs(output string, patterns []string) (logs Logs) {
	own, _ := os.Stat(output) // it may not exist yet
	parsed := map[listing.File]outline{}
	for _, pattern := range patterns {
		for _, main := range glob(filepath.Dir(output), pattern) {
			for queue := []string{main}; len(queue) > 0 && len(parsed) < maxFiles; queue = queue[1:] {
				f := listing.Stat(queue[0])
				if _, visited := parsed[f]; visited || !f.Regular || f.Size > maxFileBytes {
					continue
				}
				o, known := s.parsed[f]
				if info, err := os.Stat(queue[0]); !known && err == nil && !os.SameFile(info, own) {
					text, _ := os.ReadFile(queue[0]) // nginx refuses a file that root cannot read
					o = outlineOf(string(text))
				}
				parsed[f] = o
				logs = max(logs, o.logs)
				for _, included := range o.includes {
					queue = append(queue, glob(filepath.Dir(main), included)...)
				}
			}
		}
	}
	s.parsed = parsed
	return logs
}
