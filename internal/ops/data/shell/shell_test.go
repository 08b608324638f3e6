package shell_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/ops/data/shell"
)

// database records the statements that it is asked to run.
type database struct{ asked []string }

func (d *database) Read(_ context.Context, sql string, _ ...record.Value) (query.Answer, error) {
	d.asked = append(d.asked, "read "+sql)
	return query.Answer{}, d.judge(sql)
}

func (d *database) ReadSchema(ctx context.Context, sql string) (query.Answer, error) {
	return d.Read(ctx, sql)
}

func (d *database) Write(_ context.Context, statements ...query.Statement) (query.Executed, error) {
	sql := statements[0].SQL
	d.asked = append(d.asked, "write "+sql)
	return query.Executed{Results: []query.Result{{}}}, d.judge(sql)
}

func (d *database) judge(sql string) error {
	if strings.Contains(sql, "bad") {
		return errors.New("bad")
	}
	return nil
}

// person types lines. An empty line after the start of a statement cancels the
// statement.
type person struct {
	lines      []string
	remembered []string
}

func (p *person) Line(more bool) (string, error) {
	if len(p.lines) == 0 {
		return "", io.EOF
	}
	line := p.lines[0]
	p.lines = p.lines[1:]
	if more && line == "" {
		return "", shell.ErrDropped
	}
	return line, nil
}

func (p *person) Remember(text string) { p.remembered = append(p.remembered, text) }

func TestPersonGoesOnAfterErrorsAndDropsLines(t *testing.T) {
	var db database
	p := &person{lines: []string{"SELECT bad;", "SELECT", "", ".nosuch", "INSERT INTO t", "VALUES (1); SELECT 2;", "SELECT 3", ".quit", ""}}
	var out, errs strings.Builder
	if err := shell.Run(t.Context(), shell.Config{DB: &db, Lines: p, Out: &out, Err: &errs}); err != nil {
		t.Fatal(err)
	}
	want := []string{"read SELECT bad", "write INSERT INTO t\nVALUES (1)", "read SELECT 2"}
	if diff := cmp.Diff(want, db.asked); diff != "" {
		t.Errorf("asked (-want +got):\n%s", diff)
	}
	if n := strings.Count(errs.String(), "error: "); n != 2 || len(p.remembered) != 4 {
		t.Errorf("%d errors told, remembered %q", n, p.remembered)
	}
}

func TestScriptMayBeginWithItsEncoding(t *testing.T) {
	for _, script := range []string{"\xef\xbb\xbfSELECT 2;\r\nSELECT\r\n3;\r\n", "\xef\xbb\xbfSELECT 2;\nSELECT\n3;"} {
		var db database
		err := shell.Run(t.Context(), shell.Config{DB: &db, Lines: shell.NewScript(strings.NewReader(script)), Out: io.Discard, Err: io.Discard, Script: true})
		if diff := cmp.Diff([]string{"read SELECT 2", "read SELECT\n3"}, db.asked); diff != "" || err != nil {
			t.Errorf("%q: %v, asked (-want +got):\n%s", script, err, diff)
		}
	}
}

func TestStatementWithoutEndIsDropped(t *testing.T) {
	var db database
	var errs strings.Builder
	script := strings.Repeat("SELECT 1 +\n", 200_000) + ";\nSELECT 2;\n"
	err := shell.Run(t.Context(), shell.Config{DB: &db, Lines: shell.NewScript(strings.NewReader(script)), Out: io.Discard, Err: &errs, Script: true, KeepGoing: true})
	var failed *shell.FailedError
	if !errors.As(err, &failed) || !strings.Contains(errs.String(), "longer than 1048576 bytes") || db.asked[len(db.asked)-1] != "read SELECT 2" {
		t.Errorf("%v: %s", err, errs.String())
	}
}

// Splitting a text into statements has the same result for the whole text and
// line by line.
func FuzzScript(f *testing.F) {
	for _, s := range []string{"SELECT 1;\nSELECT\n2;", ".tables\n;", "INSERT INTO t VALUES ('\n;');-- x\n", "/* open ;\n", "\x00;\n.mode json\nSELECT '", ". \n"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var db database
		err := shell.Run(t.Context(), shell.Config{DB: &db, Lines: shell.NewScript(strings.NewReader(text)), Out: io.Discard, Err: io.Discard, Script: true, KeepGoing: true})
		if decoded, err := io.ReadAll(textfile.Reader(strings.NewReader(text))); err != nil || string(decoded) != text || !utf8.ValidString(text) {
			return // the shell converts or refuses this file
		}
		var failed *shell.FailedError
		if err != nil && !errors.As(err, &failed) {
			t.Fatal(err)
		}
		for line := range strings.Lines(text) {
			if trimmed := strings.TrimSpace(line); strings.HasPrefix(trimmed, ".") || strings.HasPrefix(trimmed, "#") || strings.Contains(line, "\r") {
				return // a dot-command or comment of the shell
			}
		}
		stmts, rest := query.Split(text + "\n")
		more := len(db.asked) - len(stmts)
		if more != 0 && (more != 1 || strings.TrimSpace(rest) == "") {
			t.Errorf("%q: at once %q, by line %q", text, stmts, db.asked)
		}
	})
}
