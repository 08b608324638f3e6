// Package shell is an SQL shell. It reads statements and dot-commands line by
// line, and prints the results. The caller provides the lines and the database.
// A statement ends with a semicolon and may span lines; a dot-command is a line
// of its own. After an error the shell continues, unless it runs a script.
package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
)

// Lines provides the input, from a terminal or a script.
type Lines interface {
	// Line returns the next line without its line end. more is true if a statement
	// has begun. At the end, the error is io.EOF. If the user cancels the line, it
	// is ErrDropped.
	Line(more bool) (string, error)
	// Remember adds a statement to the history.
	Remember(text string)
}

// ErrDropped says that the user has cancelled the current input.
var ErrDropped = errors.New("dropped")

// Database runs statements. [query.Node] and [query.Merged] implement it.
type Database interface {
	Read(ctx context.Context, sql string, args ...record.Value) (query.Answer, error)
	ReadSchema(ctx context.Context, sql string) (query.Answer, error)
	Write(ctx context.Context, statements ...query.Statement) (query.Executed, error)
}

// Config configures a shell.
type Config struct {
	DB        Database
	Lines     Lines
	Out, Err  io.Writer
	Mode      Mode // zero means Table
	Script    bool // end after the first error, unless KeepGoing is set
	KeepGoing bool

	// lineContext returns the context in which one line runs; nil means that of the shell.
	lineContext func(context.Context) (context.Context, context.CancelFunc)
}

// maxText limits an unfinished statement, in bytes. Longer ones are dropped.
const maxText = sqltext.MaxStatement

// shell is the state of a session.
type shell struct {
	Config
	timer  bool
	failed FailedError
	text   strings.Builder // unfinished statements
}

// errQuit ends a session.
var errQuit = errors.New("quit")

// FailedError says how many statements of a script failed. The shell has
// printed each error.
type FailedError struct {
	Count   int
	Partial int // how many of them failed because a region was missing
}

func (e *FailedError) Error() string { return fmt.Sprintf("%d statements failed", e.Count) }

// Run runs the shell until the input ends or the user enters .quit. If
// statements of a script failed, it returns a [FailedError].
func Run(ctx context.Context, cfg Config) error {
	if cfg.lineContext == nil {
		cfg.lineContext = context.WithCancel
	}
	s := &shell{Config: cfg}
	err := s.run(ctx)
	switch {
	case errors.Is(err, errQuit):
	case err != nil:
		return err
	}
	if s.Script && s.failed.Count > 0 {
		return &s.failed
	}
	return nil
}

func (s *shell) run(ctx context.Context) error {
	for {
		line, err := s.Lines.Line(s.text.Len() > 0)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ErrDropped):
			s.text.Reset()
			continue
		case errors.Is(err, io.EOF):
			return s.runRest(ctx)
		case err != nil:
			return fmt.Errorf("read statements: %w", err)
		}
		if err := s.addLine(ctx, line); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// runRest runs the last statement of a script if it has no semicolon.
func (s *shell) runRest(ctx context.Context) error {
	text := s.text.String()
	if !s.Script || query.IsEmpty(text) {
		return nil
	}
	s.text.Reset()
	return s.statement(ctx, text)
}

// addLine processes one line. An error ends the session.
func (s *shell) addLine(ctx context.Context, line string) error {
	ctx, cancel := s.lineContext(ctx)
	defer cancel()
	if s.text.Len() == 0 {
		text := strings.TrimSpace(line)
		switch {
		case text == "" || strings.HasPrefix(text, "#"):
			return nil
		case strings.HasPrefix(text, "."):
			s.Lines.Remember(text)
			return s.handleError(s.dot(ctx, text))
		}
	}
	if s.text.Len()+len(line) > maxText {
		s.text.Reset()
		return s.handleError(fmt.Errorf(
			"the statement is longer than %d bytes and was discarded: end each statement with a semicolon", maxText))
	}
	s.text.WriteString(line)
	s.text.WriteByte('\n')
	if !strings.Contains(line, ";") {
		return nil
	}
	stmts, rest := query.Split(s.text.String())
	s.text.Reset()
	if !query.IsEmpty(rest) {
		s.text.WriteString(rest)
	}
	for _, stmt := range stmts {
		if ctx.Err() != nil {
			break
		}
		s.Lines.Remember(strings.TrimSpace(stmt) + ";")
		if err := s.statement(ctx, stmt); err != nil {
			return err
		}
	}
	return nil
}

// statement runs one statement and prints its result.
func (s *shell) statement(ctx context.Context, sql string) error {
	if s.Script && query.BeginsDump(sql) {
		s.KeepGoing = false // every statement of a dump would fail
		return s.handleError(query.ErrDump)
	}
	start := time.Now()
	r, err := s.execute(ctx, sql)
	switch {
	case err == nil:
		err = s.print(r)
	case ctx.Err() != nil && query.IsRead(sql):
		err = errors.New("the query was interrupted")
	case ctx.Err() != nil:
		err = errors.New("the write was interrupted, but may have been committed")
	}
	if s.timer {
		fmt.Fprintf(s.Err, "run time: %.3f ms\n", time.Since(start).Seconds()*1000)
	}
	return s.handleError(err)
}

// execute runs a statement as a read, or as a transaction of its own.
func (s *shell) execute(ctx context.Context, sql string) (Result, error) {
	if query.IsRead(sql) {
		a, err := s.DB.Read(ctx, sql)
		s.printNotices(a)
		return Result{Columns: a.Columns, Rows: a.Rows}, err
	}
	e, err := s.DB.Write(ctx, query.Statement{SQL: sql})
	if err != nil || len(e.Results) == 0 {
		return Result{}, client.PlainError(err)
	}
	r := e.Results[0]
	return Result{r.Columns, r.Rows, &Write{r.Affected, e.Points, e.Standing, e.Summary()}}, nil
}

func (s *shell) printNotices(a query.Answer) {
	for _, notice := range a.Notices {
		fmt.Fprintln(s.Err, printable.Line(notice))
	}
}

// handleError prints and counts an error. It returns errQuit if the error ends
// the script.
func (s *shell) handleError(err error) error {
	if err == nil || errors.Is(err, errQuit) {
		return err
	}
	s.failed.Count++
	if exit.Code(err) == exit.Partial {
		s.failed.Partial++
	}
	fmt.Fprintln(s.Err, "error:", err)
	if s.Script && !s.KeepGoing {
		return errQuit
	}
	return nil
}
