package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/peterh/liner"

	"github.com/firebreak-dev/firebreak/internal/host/screen"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/shell"
)

// terminal reports whether r is the terminal on standard input.
func terminal(r io.Reader) bool {
	f := screen.Terminal(r)
	return f != nil && f.Fd() == os.Stdin.Fd()
}

// runInteractive runs a shell in a terminal, with line editing and a history.
func runInteractive(ctx context.Context, cfg shell.Config, p client.Endpoint, out io.Writer) error {
	edit := liner.NewLiner()
	defer edit.Close()
	edit.SetCtrlCAborts(true)
	edit.SetMultiLineMode(true)
	words := shell.Commands()
	if r, err := cfg.DB.Query(ctx, shell.TablesSQL); err == nil {
		for _, row := range r.Rows {
			words = append(words, row[0].Data)
		}
	}
	slices.Sort(words)
	edit.SetWordCompleter(func(line string, pos int) (string, []string, string) { return completeWord(words, line, pos) })
	path := historyPath()
	if f, err := os.Open(path); err == nil {
		_, _ = edit.ReadHistory(f) // if it fails, the shell starts without a history
		f.Close()
	}
	fmt.Fprintf(out, "%v: statements end with a semicolon; .help lists the commands\n", p)
	cfg.Script, cfg.Lines = false, &terminalLines{edit}
	err := shell.Run(ctx, cfg)
	keepHistory(edit, path)
	return shellError(err)
}

// terminalLines reads lines from a terminal.
type terminalLines struct{ edit *liner.State }

// Line implements [shell.Lines].
func (t *terminalLines) Line(more bool) (string, error) {
	prompt := "sql> "
	if more {
		prompt = " ..> "
	}
	line, err := t.edit.Prompt(prompt)
	if errors.Is(err, liner.ErrPromptAborted) {
		return "", shell.ErrDropped
	}
	return line, err
}

// Remember implements [shell.Lines]. It adds each line of text to the history,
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

// historyPath returns the path of the history, or "" if there is no home
// directory.
func historyPath() string {
	dir := os.Getenv("XDG_STATE_HOME")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return ""
		}
		dir = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(dir, "firebreak", "sql_history")
}

// keepHistory saves the history. Errors are ignored.
func keepHistory(edit *liner.State, path string) {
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
