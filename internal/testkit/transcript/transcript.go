// Package transcript keeps the output that the manual shows true. A page shows what a shell block
// prints in the next code block, whose language is "output". A test runs the commands, and passes
// what they printed to [Block.Check].
//
// An output block shows all lines of standard output and standard error, in order. "…" stands for any
// text within a line, and a line of only "…" for any number of lines. Ids, times, durations, ports of
// five digits, loopback addresses, blank lines and the widths of columns may differ. So may the lines
// in which a command says what it is waiting for, because only a slow host prints them.
package transcript

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// A Block is a shell block of a page.
type Block struct {
	Commands string
	Output   string // empty if the page shows none
}

var fence = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")

// Parse returns the shell blocks of a page or section, in order.
func Parse(text string) ([]Block, error) {
	var blocks []Block
	previous := ""
	for _, match := range fence.FindAllStringSubmatch(text, -1) {
		language, body := match[1], match[2]
		switch {
		case language == "sh":
			blocks = append(blocks, Block{Commands: body})
		case language == "output" && previous == "sh":
			blocks[len(blocks)-1].Output = body
		case language == "output":
			return nil, fmt.Errorf("this output block follows no shell block:\n%s", body)
		}
		previous = language
	}
	return blocks, nil
}

// Read returns the shell blocks of a file.
func Read(t testing.TB, path string) []Block {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	blocks, err := Parse(string(text))
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return blocks
}

// Check returns an error if the page shows an output, and the commands printed something else.
func (b Block) Check(printed string) error {
	if b.Output == "" || pattern(b.Output).MatchString(masked(printed)) {
		return nil
	}
	return fmt.Errorf("for the commands\n%s\nthe page shows\n%s\nbut they printed\n%s", b.Commands, b.Output, printed)
}

// pattern returns an expression that matches the masked text of every output that a block allows.
func pattern(shown string) *regexp.Regexp {
	var expr strings.Builder
	for line := range strings.Lines(masked(shown)) {
		if line == "…\n" {
			expr.WriteString(`(?:.*\n)*`)
		} else {
			expr.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*"))
		}
	}
	return regexp.MustCompile("^" + expr.String() + "$")
}

// masks replace what differs from run to run. They apply in order.
var masks = []struct {
	varying *regexp.Regexp
	fixed   string
}{
	{regexp.MustCompile(`^waiting(:| for) .*`), ""},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z| UTC)?)?|\b\d\d:\d\d:\d\d(\.\d+)?`), "TIME"},
	{regexp.MustCompile(`\b[0-9a-f]{12,}\b`), "ID"},
	{regexp.MustCompile(`\b(\d+(\.\d+)? ?(ns|µs|ms|s|min|m|h|d))+\b`), "DURATION"},
	{regexp.MustCompile(`\b127\.\d+\.\d+\.\d+`), "LOOPBACK"},
	{regexp.MustCompile(`:\d{5}\b`), ":PORT"},
	{regexp.MustCompile(`-{3,}`), "---"},
}

// masked returns the lines of a text that are not blank, with masks applied and single spaces between words.
func masked(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		line = strings.Join(strings.Fields(line), " ")
		for _, mask := range masks {
			line = mask.varying.ReplaceAllString(line, mask.fixed)
		}
		if line != "" {
			out.WriteString(line + "\n")
		}
	}
	return out.String()
}
