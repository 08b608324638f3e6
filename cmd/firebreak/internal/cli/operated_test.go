package cli_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// operated is a fleet with an operator who has a certificate.
type operated struct {
	*fleet
	operator identity.Files // where 'tls issue' puts them
	whom     []string       // the address flag of the operator's commands
}

func (f *operated) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// runs runs a command of the operator.
func (f *operated) runs(line string) outcome {
	f.t.Helper()
	args := words(strings.TrimPrefix(line, "firebreak "))
	if args[0] != "tls" {
		args = append(args, "--cert", f.operator.Cert, "--key", f.operator.Key, "--ca", f.operator.CA)
		if !strings.Contains(line, "--node") && !strings.Contains(line, "--socket") {
			args = append(args, f.whom...)
		}
	}
	var out, errs strings.Builder
	code := cli.Main(f.t.Context(), cli.Config{Args: args, In: strings.NewReader(""), Out: &out, Err: &errs})
	return outcome{code, out.String(), errs.String()}
}

func (f *operated) does(line string) outcome { f.t.Helper(); return f.ends(0, line) }

// ends runs a command, and checks its exit code and parts of its output.
func (f *operated) ends(code int, line string, parts ...string) outcome {
	f.t.Helper()
	got := f.runs(line)
	if got.code != code || !says(parts...)(got) {
		f.t.Fatalf("%s: %v\nwant exit code %d and %q", line, got, code, parts)
	}
	return got
}

// sees repeats a command that only reads, until want accepts its outcome.
func (f *operated) sees(want func(outcome) bool, line string) outcome {
	f.t.Helper()
	return repeat(f.t, func() outcome { return f.runs(line) }, want, words(line))
}

func says(parts ...string) func(outcome) bool {
	return func(o outcome) bool {
		for _, part := range parts {
			if !strings.Contains(o.out+o.err, part) {
				return false
			}
		}
		return true
	}
}

// commandAfter returns the command that follows some words and ends its line.
func commandAfter(t *testing.T, text, words string) string {
	t.Helper()
	_, rest, found := strings.Cut(text, words)
	if !found {
		t.Fatalf("no %q in %s", words, text)
	}
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(line)
}
