package shell_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/ops/data/shell"
	"github.com/firebreak-dev/firebreak/internal/testkit/ptytest"
)

// terminalDatabase has the table notes, and calls a function for each query.
type terminalDatabase struct {
	database
	onRead func(ctx context.Context, sql string)
}

func (d *terminalDatabase) Read(ctx context.Context, sql string, _ ...record.Value) (query.Answer, error) {
	d.onRead(ctx, sql)
	return query.Answer{}, ctx.Err()
}

func (*terminalDatabase) ReadSchema(context.Context, string) (a query.Answer, _ error) {
	a.Rows = append(a.Rows, []record.Value{{Data: "notes"}})
	return a, nil
}

func modeOf(t *testing.T, terminal *os.File) unix.Termios {
	t.Helper()
	mode, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	return *mode
}

// typeInto runs a shell in a pseudo-terminal, and returns its queries. It types the keys at the first
// prompt. The results go to out, or to the terminal if that is nil. During the query "SELECT slow",
// it presses Ctrl-C, enters "SELECT next", and ends the shell.
func typeInto(t *testing.T, out io.Writer, history, keys string) (queries []string) {
	t.Helper()
	person, terminal := ptytest.Open(t)
	before := modeOf(t, terminal)
	typed := make(chan struct{})
	var typist sync.WaitGroup
	defer typist.Wait()
	defer terminal.Close()
	typist.Go(func() {
		_, _ = bufio.NewReader(person).ReadString('>')
		typist.Go(func() {
			_, _ = person.WriteString(keys)
			close(typed)
		})
		_, _ = io.Copy(io.Discard, person)
	})
	if out == nil {
		out = terminal
	}
	db := &terminalDatabase{onRead: func(ctx context.Context, sql string) {
		queries = append(queries, strings.TrimSpace(sql))
		if modeOf(t, terminal).Oflag != before.Oflag {
			t.Error("the terminal is raw during a query, so it would garble the result")
		}
		if sql == "SELECT slow" {
			<-typed
			_, _ = person.WriteString("\x03SELECT next;\r\x04")
			<-ctx.Done()
		}
	}}
	if err := shell.RunInTerminal(t.Context(), shell.Config{DB: db, Out: out, Err: terminal}, terminal, "hello", history); err != nil {
		t.Error(err)
	}
	if modeOf(t, terminal) != before {
		t.Error("the shell has not restored the terminal")
	}
	return queries
}

func TestATerminalRunsWhatWasTyped(t *testing.T) {
	t.Setenv("TERM", "xterm")
	long := "SELECT '" + strings.Repeat("日本x", 10_000) + "' WHERE 0"
	for name, c := range map[string]struct {
		keys string
		want []string
	}{
		"Ctrl-C":            {"SELECT 1;\x03SELECT 2;\r", []string{"SELECT 2"}},
		"Ctrl-C in a paste": {"SELECT slow; SELECT 1; SELECT\r" + strings.Repeat("SELECT 2;\r", 10_000), []string{"SELECT slow", "SELECT next"}},
		"CRLF":              {"SELECT 'a\r\n\r\nb';\r\n", []string{"SELECT 'a\n\nb'"}},
		"completion":        {"SELECT * FROM NO\t;\r", []string{"SELECT * FROM notes"}},
		"paste":             {"\x1b[200~SELECT n\tx\rFROM t;\x1b[201~\r", []string{"SELECT n\tx\nFROM t"}},
		"long lines":        {strings.Repeat(long+";\r", 3), []string{long, long, long}},
		"over the limit":    {"SELECT 1;" + strings.Repeat(" ", 1<<20) + "\rSELECT 2;\r", []string{"SELECT 2"}},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && len(c.keys) > 1<<20 {
				t.Skip("draws a megabyte many times")
			}
			if diff := cmp.Diff(c.want, typeInto(t, nil, "", c.keys+"\x04")); diff != "" {
				t.Errorf("queries (-want +got):\n%.500s", diff)
			}
		})
	}
}

func TestASignalAtThePromptEndsTheShell(t *testing.T) {
	t.Setenv("TERM", "xterm")
	person, terminal := ptytest.Open(t)
	before := modeOf(t, terminal)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = bufio.NewReader(person).ReadString('>')
		cancel()
	}()
	err := shell.RunInTerminal(ctx, shell.Config{DB: &terminalDatabase{}, Out: terminal, Err: terminal}, terminal, "hello", "")
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	if modeOf(t, terminal) != before {
		t.Error("the shell has not restored the terminal")
	}
}

func TestTheHistoryOutlivesTheShell(t *testing.T) {
	t.Setenv("TERM", "xterm")
	path := filepath.Join(t.TempDir(), "new", "history")
	typeInto(t, nil, path, "SELECT 1;\rSELECT 2;\r\x04")
	typeInto(t, nil, path, "\x1b[A\x1b[A\r\x122\r\x04") // Up twice, and then Ctrl-R
	if got, err := os.ReadFile(path); string(got) != strings.Repeat("SELECT 1;\nSELECT 2;\n", 2) {
		t.Errorf("history: %q, %v", got, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("others may read the history: %v, %v", info, err)
	}
}

func TestADumbTerminalOrARedirectedOutputGetsNoEditor(t *testing.T) {
	var file strings.Builder
	for name, out := range map[string]io.Writer{"dumb": nil, "xterm": &file} {
		t.Setenv("TERM", name)
		if got := typeInto(t, out, "", "SELECT n\tx;\r.quit\r"); !cmp.Equal(got, []string{"SELECT n\tx"}) {
			t.Errorf("TERM=%s: %q", name, got)
		}
		typeInto(t, out, "", "\x04") // one Ctrl-D is enough
	}
	if strings.Contains(file.String(), "sql>") {
		t.Errorf("the results have a prompt: %q", &file)
	}
}
