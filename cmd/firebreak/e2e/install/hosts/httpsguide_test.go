package hosts

import (
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

// httpsGuide holds the commands of the guide to HTTPS.
type httpsGuide struct {
	token, join, dockerRun, curl, leave string

	project, up, deploy                 string
	privateOnly, private, dnsLine, call string
	database, certificate, settings     string

	routes, deployed, refused transcript.Block
}

// shown returns the one shell block of a section whose output the page shows.
func shown(t *testing.T, section string) transcript.Block {
	t.Helper()
	blocks, err := transcript.Parse(section)
	must(t, err)
	blocks = slices.DeleteFunc(blocks, func(b transcript.Block) bool { return b.Output == "" })
	if len(blocks) != 1 {
		t.Fatalf("want one output block in:\n%s", section)
	}
	return blocks[0]
}

func readHTTPSGuide(t *testing.T) httpsGuide {
	part := func(heading string) string { return section(t, "docs/guides/https.md", "## "+heading) }
	start := part("Three lines")
	calls := part("Calls between apps")
	deploy := section(t, "docs/guides/deploy.md", "## Deploy a Compose service")
	lines := strings.Split(block(t, start, "sh"), "\n")
	return httpsGuide{
		token:       inline(t, start, "firebreak token"),
		join:        lines[0],
		dockerRun:   lines[1],
		curl:        lines[2],
		leave:       inline(t, start, "firebreak leave"),
		project:     block(t, part("A Compose project"), "yaml"),
		up:          block(t, part("A Compose project"), "sh"),
		deploy:      block(t, deploy, "sh"),
		privateOnly: block(t, calls, "sh"),
		private:     inline(t, calls, "firebreak join"),
		dnsLine:     inline(t, calls, "dns:"),
		call:        block(t, find(t, calls, "dns:(.*)"), "sh"),
		database:    block(t, part("A database by name"), "sh"),
		certificate: block(t, part("Your own certificates"), "sh"),
		settings:    block(t, part("Your own settings"), "sh"),
		routes:      shown(t, start),
		deployed:    shown(t, deploy),
		refused:     shown(t, part("Your own settings")),
	}
}

// So the guide's test runs the README's whole fleet.
func TestTheREADMEHasTheThreeLinesOfTheHTTPSGuide(t *testing.T) {
	g := readHTTPSGuide(t)
	m := readManual(t)
	want := strings.Join([]string{m.init, m.token, g.token, m.join, g.join, g.dockerRun, g.curl}, "\n")
	if got := strings.Join(readmeFleet(t), "\n"); got != want {
		t.Errorf("the README has\n%s\nbut the tests run\n%s", got, want)
	}
	if strings.Contains(g.join+g.privateOnly, "#") {
		t.Error("a comment would hide the flag --acme, which the tests append")
	}
}
