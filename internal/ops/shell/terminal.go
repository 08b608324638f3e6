package shell

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/peterh/liner"
)

// RunInTerminal is [Run] on the terminal of the process, with line editing, completion and a history.
// It ignores cfg.Lines and cfg.Script. history is the path of the history; empty means none.
func RunInTerminal(ctx context.Context, cfg Config, greeting, history string) error {
	edit := liner.NewLiner()
	defer edit.Close()
	edit.SetCtrlCAborts(true)
	edit.SetMultiLineMode(true)
	words := commandNames()
	if r, err := cfg.DB.ReadSchema(ctx, tablesSQL); err == nil {
		for _, row := range r.Rows {
			words = append(words, row[0].Data)
		}
	}
	slices.Sort(words)
	edit.SetWordCompleter(func(line string, pos int) (string, []string, string) {
		return completeWord(words, line, pos)
	})
	if f, err := os.Open(history); err == nil {
		_, _ = edit.ReadHistory(f) // if it fails, the shell starts without a history
		f.Close()
	}
	fmt.Fprintln(cfg.Out, greeting)
	cfg.Script, cfg.Lines = false, &terminalLines{edit}
	defer saveHistory(edit, history)
	return Run(ctx, cfg)
}

// terminalLines reads lines from a terminal.
type terminalLines struct{ edit *liner.State }

// Line implements [Lines].
func (t *terminalLines) Line(more bool) (string, error) {
	prompt := "sql> "
	if more {
		prompt = " ..> "
	}
	line, err := t.edit.Prompt(prompt)
	if errors.Is(err, liner.ErrPromptAborted) {
		return "", ErrDropped
	}
	return line, err
}

// Remember implements [Lines]. It adds each line of text to the history,
// because the editor works with single lines.
func (t *terminalLines) Remember(text string) {
	for line := range strings.Lines(text) {
		t.edit.AppendHistory(strings.TrimRight(line, "\r\n"))
	}
}

// completeWord returns the words that begin like the word before the cursor.
func completeWord(words []string, line string, pos int) (head string, offers []string, tail string) {
	runes := []rune(line)
	pos = min(pos, len(runes))
	before := string(runes[:pos])
	from := strings.LastIndexAny(before, " \t(,=") + 1
	for _, w := range words {
		if part := before[from:]; part != "" && len(w) >= len(part) && strings.EqualFold(w[:len(part)], part) {
			offers = append(offers, w)
		}
	}
	return before[:from], offers, string(runes[pos:])
}

// saveHistory writes the history. Errors are ignored.
func saveHistory(edit *liner.State, path string) {
	if path == "" || os.MkdirAll(filepath.Dir(path), 0o700) != nil {
		return
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return
	}
	_, _ = edit.WriteHistory(f)
	_ = f.Close()
}
