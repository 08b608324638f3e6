package hosts

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const repository = "../../../../../"

// manual holds the commands that a reader of the README and its guides types, with their placeholders.
type manual struct {
	install string

	init, token, join string // from "A real fleet"
	dockerRun, where  string // for an app without a route

	edgeToken    string
	edgeTemplate string // the addition to edge.toml
	edgeAsRoot   string
	curl         string
}

func readManual(t *testing.T) manual {
	readme := section(t, "README.md", "## A real fleet")
	install := section(t, find(t, readme, `\[Install the package\]\((.*?)\)`), "# Install")
	edgeGuide := find(t, readme, `\[edge\]\((.*?)\)`)
	templates := section(t, edgeGuide, "## Templates")
	container := section(t, "docs/guides/docker.md", "## Run a container")
	lines := readmeFleet(t)
	return manual{
		install:      find(t, install, "Debian[^`]*`(.*?)`"),
		init:         lines[0],
		token:        lines[1],
		join:         lines[3],
		dockerRun:    strings.Replace(find(t, container, "(docker run .*?)\n"), " --name web-1", "", 1),
		where:        find(t, section(t, "README.md", "## Try it on one machine"), "(firebreak where .*?)\n"),
		edgeToken:    inline(t, section(t, edgeGuide, "## Run an edge"), "firebreak token"),
		edgeTemplate: block(t, templates, "toml"),
		edgeAsRoot:   block(t, templates, "sh"),
		curl:         inline(t, templates, "curl"),
	}
}

// readmeFleet returns the commands that set up the README's fleet, without their comments.
func readmeFleet(t *testing.T) []string {
	commands := block(t, section(t, "README.md", "## A real fleet"), "sh")
	lines := strings.Split(regexp.MustCompile(` +#.*`).ReplaceAllString(commands, ""), "\n")
	if len(lines) != 7 {
		t.Fatalf("the tests know where to run seven commands of the README, which has %q", lines)
	}
	return lines
}

// section returns the text of a page from a heading to the next one.
func section(t *testing.T, page, heading string) string {
	return find(t, readPage(t, page), heading+`\n(.*?)(?:\n## |$)`)
}

func readPage(t *testing.T, page string) string {
	text, err := os.ReadFile(repository + page)
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// block returns the first code block in a language.
func block(t *testing.T, text, language string) string {
	return find(t, text, "```"+language+"\n(.*?)\n```")
}

// inline returns the first code span that starts with a prefix.
func inline(t *testing.T, text, prefix string) string {
	return find(t, text, "`("+prefix+".*?)`")
}

// find returns the first group of a pattern's first match.
func find(t *testing.T, text, pattern string) string {
	t.Helper()
	match := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("nothing matches %q in:\n%s", pattern, text)
	}
	return match[1]
}

// So make test notices an edit that the tests with hosts could not follow.
func TestTheManualHasItsCommandsAndPlaceholders(t *testing.T) {
	m := readManual(t)
	find(t, m.token, "(iad)")
	find(t, m.edgeToken, "(--region iad)")
	find(t, m.join, "(fb1_…)")
	find(t, m.dockerRun, "(=web .*IMAGE)")
	find(t, m.curl, "(edge-1)")
}
