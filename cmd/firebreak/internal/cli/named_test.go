package cli_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/benchcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/checkpointcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/devcmd"
	runcmd "github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
)

// tree returns all commands of the binary.
func tree() *cobra.Command {
	root := cli.Tree(runcmd.Command("test"), devcmd.Command("test"), benchcmd.Command(), checkpointcmd.Command())
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	return root
}

// text is a text for users, with its position in the source.
type text struct{ where, text string }

// Commands in alarms, errors, help texts and documentation must exist.
func TestEveryCommandThatATextNamesExists(t *testing.T) {
	root := tree()
	var lines []text
	for _, x := range texts(t, "../../../..") {
		lines = append(lines, commandLines(x)...)
	}
	if len(lines) < 100 {
		t.Fatalf("found only %d command lines: the search is broken", len(lines))
	}
	for _, l := range lines {
		if err := exists(root, shellWords(l.text)); err != nil {
			t.Errorf("%s: firebreak %s: %v", l.where, l.text, err)
		}
	}
}

func TestEveryPageThatATextNamesExists(t *testing.T) {
	page := regexp.MustCompile(`\bdocs/[\w/-]+\.md`)
	for _, x := range texts(t, "../../../..") {
		for _, name := range page.FindAllString(x.text, -1) {
			if _, err := os.Stat(filepath.Join("../../../..", name)); err != nil {
				t.Errorf("%s: %v", x.where, err)
			}
		}
	}
}

func TestACommandThatDoesNotExistIsFound(t *testing.T) {
	root := tree()
	for text, good := range map[string]bool{
		"status": true, "withheld list says why": true, "COMMAND --help": true, "where web -o json": true,
		`exec "SELECT --no-flag" -f x`: true, "query SQL -- --not-a-flag": true,
		"nonsense": false, "withheld relase X": false, "status --colour": false, "where web -Z": false,
	} {
		if err := exists(root, shellWords(text)); (err == nil) != good {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// exists returns an error if the command or the flags of a command line do not
// exist. It accepts other words after a command, because they may be arguments
// or the rest of a sentence.
func exists(root *cobra.Command, words []string) error {
	c := root
	for len(words) > 0 && c.HasSubCommands() {
		w := words[0]
		if strings.ContainsAny(w, "/$'") {
			return nil // a path or a variable in which "firebreak" is a file name or a user name
		}
		if strings.HasPrefix(w, "-") || strings.ToLower(w) != w || strings.HasPrefix(w, "%") || strings.Contains(w, "…") {
			break // a flag, or a placeholder
		}
		next, _, err := c.Find([]string{w})
		if err != nil || next == c {
			return fmt.Errorf("%s has no command %q", c.CommandPath(), w)
		}
		c, words = next, words[1:]
	}
	if c.DisableFlagParsing {
		return nil
	}
	c.InitDefaultHelpFlag()
	c.InitDefaultVersionFlag()
	for _, w := range words {
		if w == "--" {
			return nil
		}
		if name, long := strings.CutPrefix(w, "--"); long {
			name, _, _ = strings.Cut(name, "=")
			if f := c.Flag(name); f == nil || f.Hidden {
				return fmt.Errorf("%s has no flag --%s", c.CommandPath(), name)
			}
		} else if len(w) > 1 && w[0] == '-' && w[1] >= 'A' && c.Flags().ShorthandLookup(w[1:2]) == nil {
			return fmt.Errorf("%s has no flag %s", c.CommandPath(), w)
		}
	}
	return nil
}

// texts collects the string literals of all Go files, the code in all Markdown
// pages, and the files in deploy.
func texts(t *testing.T, root string) []text {
	t.Helper()
	if testing.Short() {
		t.Skip("reads every file of the repository, in one goroutine")
	}
	var out []text
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		if d.IsDir() {
			if path != root && (strings.HasPrefix(name, ".") || name == "testdata" || name == "bin") {
				return fs.SkipDir
			}
			return nil
		}
		where, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		switch {
		case strings.HasSuffix(name, "_test.go"), strings.HasSuffix(name, ".pb.go"):
		case strings.HasSuffix(name, ".go"):
			return ofGo(path, where, &out)
		case strings.HasSuffix(name, ".md"):
			return ofPage(path, where, &out)
		case strings.HasPrefix(where, "deploy") && !strings.HasSuffix(name, ".json"):
			data, err := os.ReadFile(path)
			out = append(out, text{where, string(data)})
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func ofGo(path, where string, out *[]text) error {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	ast.Inspect(file, func(n ast.Node) bool {
		e, ok := n.(ast.Expr)
		if !ok {
			return true
		}
		s, ok := literal(e)
		if ok {
			*out = append(*out, text{fmt.Sprintf("%s:%d", where, set.Position(n.Pos()).Line), s})
		}
		return !ok
	})
	return nil
}

// literal returns the text of a string literal or of a concatenation. Operands
// that are not literals become %s.
func literal(e ast.Expr) (string, bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind != token.STRING {
			return "", false
		}
		s, err := strconv.Unquote(e.Value)
		return s, err == nil
	case *ast.BinaryExpr:
		left, a := literal(e.X)
		right, b := literal(e.Y)
		if e.Op != token.ADD || !a && !b {
			return "", false
		}
		if !a {
			left = "%s"
		}
		if !b {
			right = "%s"
		}
		return left + right, true
	}
	return "", false
}

// code matches a fenced block or a code span.
var code = regexp.MustCompile("(?s)```[a-z]*\n.*?```|`[^`]+`")

func ofPage(path, where string, out *[]text) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for _, at := range code.FindAllIndex(data, -1) {
		line := 1 + strings.Count(string(data[:at[0]]), "\n")
		s := strings.Trim(string(data[at[0]:at[1]]), "`")
		if data[at[0]+1] != '`' {
			s = strings.ReplaceAll(s, "\n", " ") // a code span may contain a line break
		}
		*out = append(*out, text{fmt.Sprintf("%s:%d", where, line), s})
	}
	return nil
}

var (
	called = regexp.MustCompile(`(?:^|[^\w./-]|\bbin/)firebreak ([^\s\\].*)`)
	// magic matches the first bytes of files and hash inputs, such as "firebreak
	// catalog 1".
	magic = regexp.MustCompile(`^[a-z]+( \d+)?(\x00|\n|$)`)
)

// commandLines lists the command lines in a text, without "firebreak".
func commandLines(x text) []text {
	var out []text
	all := strings.ReplaceAll(x.text, "\\\n", " ")
	for _, at := range called.FindAllStringSubmatchIndex(all, -1) {
		rest := all[at[2]:]
		if before := strings.Fields(all[:at[0]+1]); len(before) > 0 && strings.HasPrefix(before[len(before)-1], "-") {
			out = append(out, commandLines(text{x.where, rest})...) // "firebreak" is a user name here: chown -o firebreak
			continue
		}
		if at[0] == 0 && strings.ContainsAny(magic.FindString(rest), "\x00 ") {
			continue
		}
		rest, _, _ = strings.Cut(rest, "\n")
		if begin := at[2] - len("firebreak ") - 1; begin >= 0 && strings.ContainsRune("'`\"(", rune(all[begin])) {
			rest, _, _ = strings.Cut(rest, strings.ReplaceAll(all[begin:begin+1], "(", ")"))
		}
		out = append(append(out, text{x.where, rest}), commandLines(text{x.where, rest})...) // another command may follow a pipe
	}
	return out
}

// shellWords splits a command line like a shell. It stops at the end of the
// command or sentence.
func shellWords(line string) []string {
	var out []string
	var word strings.Builder
	var quote rune
	end := func() {
		if word.Len() > 0 {
			out = append(out, strings.TrimRight(word.String(), ".,:"))
			word.Reset()
		}
	}
	for _, r := range line {
		switch {
		case quote != 0:
			if r == quote {
				quote = 0
				word.WriteString("'")
			}
		case r == '\'' || r == '"':
			quote = r
			word.WriteString("'")
		case r == ' ' || r == '\t':
			end()
		case strings.ContainsRune("|;&()<>#`", r):
			end()
			return out
		default:
			word.WriteRune(r)
		}
	}
	end()
	return out
}

// Each idea has one word wherever a user reads.
func TestTextsUseTheWordsOfTheGlossary(t *testing.T) {
	instead := map[*regexp.Regexp]string{
		regexp.MustCompile(`(?i)\bfederations?\b`):           "fleet",
		regexp.MustCompile(`(?i) troubles?\b`):               "alarm",
		regexp.MustCompile(`(?i) mend(s|ed)?\b`):             "fix",
		regexp.MustCompile(`(?i) for good\b`):                "permanently",
		regexp.MustCompile(`(?i)certificate (ends|ended)\b`): "expires",
	}
	for _, x := range texts(t, "../../../..") {
		for word, better := range instead {
			if found := word.FindString(x.text); found != "" {
				t.Errorf("%s: write %q instead of %q", x.where, better, strings.TrimSpace(found))
			}
		}
	}
}
