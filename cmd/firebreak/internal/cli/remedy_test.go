//go:build integration

package cli_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Commands in errors and runbooks work as they are printed, both with
// only a router and on the host of a node.
func TestEveryPrintedCommandFindsWhomToAsk(t *testing.T) {
	lines := printedCommands(t)
	s := newServed(t, "ams", "iad")
	me := s.person().on(s.workers["iad"])
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"schema/a.sql": flagsTable, "machines": `{"id":"m1","app":"web"}`, "copies/none": ""} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	is := map[string]string{ // values for placeholders, by argument or flag
		"ROUTE": "shop.example.com", "APP|URL": "web", "--home": "iad", "--role": "router",
		"REGION": "ams", "NAME": "nobody", "APP": "web", "WORKER": "nobody", "REGION/WORKER": "ams/nobody", "HASH": strings.Repeat("ab", 16), "DIR": "schema", "SQL": "SELECT 1",
		"--join": s.workers["ams"].grpc, "--socket": s.workers["iad"].socket, "--router": s.flags[1],
		"--file": "machines", "--generation": "1-0000000000000007", "--from": "copies", "--of": "ams-1", "--at": "2026-01-02T03:04:05Z",
		"HOST": "router/nobody", "--add": "sql.example.net",
		"--app": "web", "--above": "1", "--to": "ams/ams-1", "--region": "iad", "--regions": "iad,ams", "--soak": "1s", "--undo": "1-0000000000000007",
	}
	ran := map[string]bool{}
	for _, l := range lines {
		is["--node"] = s.workers["iad"].grpc
		if strings.HasPrefix(l.text, "region ") && !strings.HasPrefix(l.text, "region restore ") {
			is["--node"] = s.global
		}
		is["ID"] = "m1"
		if strings.HasPrefix(l.text, "token ") {
			is["ID"] = "0123456789ab"
		}
		args := l.filled(is)
		// The guide "Replace the authority" runs the first. The second only names the command.
		if strings.HasPrefix(l.text, "authority ") || slices.Equal(args, []string{"token", "create"}) {
			continue
		}
		if strings.HasPrefix(l.text, "access sign ") {
			continue // it needs a request and the CA, so cmd/firebreak/e2e/failure/dataloss runs it
		}
		if len(args) > 0 && args[0] == "leave" && (len(args) == 1 || strings.HasPrefix(args[1], "-")) {
			continue // without a name, it would take this machine out of its fleet
		}
		if args == nil || ran[strings.Join(args, " ")] {
			continue
		}
		ran[strings.Join(args, " ")] = true
		if got := me.runs(append(args, "--timeout", "30s")...); got.code == exit.Usage {
			t.Errorf("%s: firebreak %s, as %q: %v", l.where, l.text, args, got)
		}
	}
	if len(ran) < 20 {
		t.Errorf("only %d commands were run: the search is broken", len(ran))
	}
}

// printedCommands collects the command lines in the nodes' messages and in the
// runbooks.
func printedCommands(t *testing.T) []text {
	t.Helper()
	var out []text
	for _, x := range texts(t, "../../../..") {
		for _, from := range []string{
			"region/", "global/", "router/", "internal/serve/", "internal/engine/", "internal/host/", "internal/fleet/",
			"docs/guides/alerts.md", "docs/guides/operate.md", "docs/runbooks/",
		} {
			if strings.HasPrefix(x.where, from) {
				out = append(out, commandLines(x)...)
			}
		}
	}
	for _, dir := range []string{"region", "global", "router", "internal", "cmd/firebreak/internal/cli"} {
		err := filepath.WalkDir(filepath.Join("../../../..", dir), func(path string, d os.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				return spelled(path, &out)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return out
}

// spelled collects the calls of fleet.Command. Arguments that are not literals
// become %s.
func spelled(path string, out *[]text) error {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	ast.Inspect(file, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		if f, ok := call.Fun.(*ast.SelectorExpr); !ok || f.Sel.Name != "Command" || len(call.Args) < 2 {
			return true
		}
		var words []string
		for _, a := range call.Args {
			word, ok := literal(a)
			if !ok {
				word = "%s"
			}
			words = append(words, word)
		}
		if !strings.Contains(words[0], "%") {
			*out = append(*out, text{path, strings.Join(words, " ")})
		}
		return true
	})
	return nil
}

// filled returns the arguments of a command line with values for its
// placeholders. It returns nil for commands that query no process, and for
// mentions without arguments.
func (l text) filled(is map[string]string) []string {
	words := shellWords(l.text)
	c, rest, err := tree().Find(words)
	if err != nil || c.Flag("dev") == nil || c.Name() == "top" || c.Name() == "watch" {
		return nil
	}
	args := strings.Fields(c.CommandPath())[1:]
	names := slices.DeleteFunc(strings.Fields(c.Use)[1:], func(w string) bool { return w != strings.ToUpper(w) || w == "|" })
	open := func(w string) bool { return strings.ContainsAny(w, "%'$…") || w == strings.ToUpper(w) }
	given := 0
	for i := 0; i < len(rest); i++ {
		w := rest[i]
		name, value, joined := strings.Cut(w, "=")
		f := c.Flag(strings.TrimLeft(name, "-"))
		if f == nil && len(name) == 2 && name[0] == '-' {
			f = c.Flags().ShorthandLookup(name[1:])
		}
		switch {
		case strings.HasPrefix(w, "-") && f == nil:
			return append(args, w) // the command fails and the test reports it
		case strings.HasPrefix(w, "-"):
			if !joined && f.NoOptDefVal == "" && i+1 < len(rest) {
				i++
				value, joined = rest[i], true
			}
			if known := is["--"+f.Name]; joined && known != "" && (open(value) || slices.Contains([]string{"node", "join", "socket", "router", "from"}, f.Name)) {
				value = known
			}
			if args = append(args, "--"+f.Name); joined {
				args[len(args)-1] += "=" + value
			}
		case given >= len(names):
			i = len(rest) // the rest is the rest of the sentence
		default:
			if known := is[strings.Trim(names[given], ".[]")]; open(w) && known != "" {
				w = known
			} else if names[given] == "HASH" {
				return nil // the text is about the command and does not invoke it
			}
			args, given = append(args, w), given+1
		}
	}
	if positional := args[len(strings.Fields(c.CommandPath()))-1:]; c.Args != nil && c.Args(c, slices.DeleteFunc(slices.Clone(positional), func(w string) bool { return w[0] == '-' })) != nil {
		return nil
	}
	return args
}
