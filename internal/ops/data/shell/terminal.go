package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/screen"
	"github.com/firebreak-dev/firebreak/internal/ops/data/shell/lineedit"
)

// RunInTerminal is [Run] on the terminal in, with line editing, completion and a history.
// It ignores cfg.Lines and cfg.Script. history is the path of the history; empty means none.
func RunInTerminal(ctx context.Context, cfg Config, in *os.File, greeting, history string) error {
	lines := &terminalLines{in: in, plain: &Script{r: bufio.NewReader(in)}, out: cfg.Out, history: loadHistory(history)}
	defer saveHistory(lines.history, history)
	switch out := screen.Terminal(cfg.Out); {
	case out == nil:
		lines.out = cfg.Err // keep prompts out of the results
	case !slices.Contains([]string{"", "dumb", "cons25"}, strings.ToLower(os.Getenv("TERM"))):
		restore, err := screen.KeepTypeAhead(in)
		if err != nil {
			return err
		}
		defer restore()
		keys, stop := startKeyboard(ctx, in)
		defer stop()
		cfg.lineContext = keys.untilCtrlC
		loading, cancel := keys.untilCtrlC(ctx)
		words := completionWords(loading, cfg.DB)
		cancel()
		lines.editor = &lineedit.Editor{
			In: bufio.NewReader(keys), Out: out, History: lines.history, MaxLine: maxText,
			Size:     func() (int, int) { return screen.Size(out) },
			Complete: func(before string) []string { return completeWord(words, before) },
		}
	}
	fmt.Fprintln(lines.out, greeting)
	cfg.Script = false
	cfg.Lines = lines
	return Run(ctx, cfg)
}

// terminalLines reads lines from a terminal.
type terminalLines struct {
	in      *os.File
	out     io.Writer
	history *lineedit.History
	editor  *lineedit.Editor
	plain   *Script // reads the lines if editor is nil
}

// Line implements [Lines]. The terminal is raw only during the call, because results need
// its conversion of line ends.
func (t *terminalLines) Line(more bool) (string, error) {
	prompt := "sql> "
	if more {
		prompt = " ..> "
	}
	if t.editor == nil {
		fmt.Fprint(t.out, prompt)
		return t.plainLine(more)
	}
	fd := int(t.in.Fd())
	before, err := term.MakeRaw(fd)
	if err != nil {
		return "", fmt.Errorf("terminal: %w", err)
	}
	line, err := t.editor.ReadLine(prompt)
	if errors.Is(err, lineedit.ErrCanceled) {
		err = ErrDropped
	}
	return line, errors.Join(err, term.Restore(fd, before))
}

// terminalLimit is the length at which Linux cuts a line without an error, unless the terminal is raw.
const terminalLimit = 4095

func (t *terminalLines) plainLine(more bool) (string, error) {
	line, err := t.plain.Line(more)
	if len(line) >= terminalLimit {
		fmt.Fprintf(t.out, "The statement was discarded, because this terminal cuts lines at %d bytes. Use shorter lines.\n", terminalLimit)
		return "", ErrDropped
	}
	return line, err
}

// Remember implements [Lines].
func (t *terminalLines) Remember(text string) { t.history.Add(text) }

// completionWords returns the names of the dot-commands and tables, sorted.
func completionWords(ctx context.Context, db Database) []string {
	var words []string
	for _, c := range dotCommands() {
		words = append(words, c.name)
	}
	if r, err := db.ReadSchema(ctx, tablesSQL); err == nil {
		for _, row := range r.Rows {
			words = append(words, row[0].Data)
		}
	}
	slices.Sort(words)
	return words
}

// completeWord returns text once for each of the words that begin like its last word, ending in that word.
func completeWord(words []string, text string) (offers []string) {
	from := strings.LastIndexAny(text, " \t(,=") + 1
	for _, w := range words {
		if part := text[from:]; part != "" && len(w) >= len(part) && strings.EqualFold(w[:len(part)], part) {
			offers = append(offers, text[:from]+w)
		}
	}
	return offers
}

// loadHistory reads the history, up to the first error.
func loadHistory(path string) *lineedit.History {
	history := &lineedit.History{}
	f, err := os.Open(path)
	if err != nil {
		return history
	}
	defer f.Close()
	for lines := NewScript(f); ; {
		line, err := lines.Line(false)
		if err != nil {
			return history
		}
		history.Add(line)
	}
}

// saveHistory writes the history. Errors are ignored.
func saveHistory(history *lineedit.History, path string) {
	if path != "" && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = os.WriteFile(path, []byte(history.String()), 0o600)
	}
}
