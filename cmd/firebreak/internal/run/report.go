package run

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// keptLog is how many bytes of its latest log a process keeps for 'firebreak
// debug'.
const keptLog = 512 << 10

// recentLog writes the log to out and keeps the end of it. Safe for concurrent
// use.
type recentLog struct {
	out io.Writer

	mu   sync.Mutex
	kept []byte // at most twice keptLog
}

// Write implements [io.Writer]. Each call must pass one line.
func (l *recentLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	if len(l.kept)+len(line) > 2*keptLog {
		l.kept = slices.Clone(tail(l.kept))
	}
	l.kept = append(l.kept, line[:min(len(line), keptLog)]...)
	l.mu.Unlock()
	return l.out.Write(line)
}

// tail returns the end of a log, starting at the beginning of a line.
func tail(log []byte) []byte {
	if len(log) <= keptLog {
		return log
	}
	log = log[len(log)-keptLog:]
	return log[bytes.IndexByte(log, '\n')+1:]
}

func (l *recentLog) text() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(tail(l.kept))
}

// supportFiles returns the files that the process adds to the archive of
// 'firebreak debug': its configuration and its latest log. The configuration
// contains paths of files with secrets, but no secrets.
func (s process) supportFiles(f config.File) func() []adminport.DebugFile {
	var text strings.Builder
	fields := configfile.Fields(f)
	slices.SortStableFunc(fields, func(a, b configfile.Field) int {
		return cmp.Compare(strings.Count(a.Key, "."), strings.Count(b.Key, "."))
	})
	for _, field := range fields {
		if value := config.Render(field.Value); value != "" {
			fmt.Fprintf(&text, "%s = %s\n", field.Key, value)
		}
	}
	return func() []adminport.DebugFile {
		log := s.recent.text()
		for _, token := range s.tokens.All() {
			log = bytes.ReplaceAll(log, []byte(token), []byte("REMOVED"))
		}
		return []adminport.DebugFile{{Name: "config.toml", Data: []byte(text.String())}, {Name: "log.txt", Data: log}}
	}
}
