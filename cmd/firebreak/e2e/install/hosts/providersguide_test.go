package hosts

import (
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

// providersGuide holds the commands of the guide to two providers.
type providersGuide struct {
	key, tunnel, reload string // for each host
	fleet, run, stop    []placedCommand
	curl, status, move  string
	init, explain       transcript.Block
}

// placedCommand is a line whose comment says where it runs.
type placedCommand struct {
	text   string
	hosts  []string
	prints string // the placeholder for the token that it prints, if any
}

func readProvidersGuide(t *testing.T) providersGuide {
	part := func(heading string) string { return section(t, "docs/guides/two-providers.md", "## "+heading) }
	tunnel := part("2. Build the tunnel")
	fleet := part("3. Start the fleet")
	failover := part("4. Fail over")
	return providersGuide{
		key:     block(t, tunnel, "sh"),
		tunnel:  block(t, find(t, tunnel, "Fill in(.*)"), "sh"),
		reload:  inline(t, tunnel, "systemctl reload"),
		fleet:   append(placedCommands(t, fleet), placedCommands(t, find(t, fleet, "```output(.*)"))...),
		init:    shown(t, fleet),
		explain: shown(t, failover),
		run:     placedCommands(t, failover),
		curl:    inline(t, failover, "curl"),
		stop:    placedCommands(t, find(t, failover, "Once(.*)")),
		status:  inline(t, part("Check it before an outage"), "firebreak status"),
		move:    block(t, part("Move a running fleet"), "sh"),
	}
}

var placedLine = regexp.MustCompile(`^(.*?) +# on ([ab]\d(?: and [ab]\d)?)(?:: prints (\w+))?$`)

// placedCommands returns the lines of the first shell block.
func placedCommands(t *testing.T, text string) (all []placedCommand) {
	for line := range strings.SplitSeq(block(t, text, "sh"), "\n") {
		m := placedLine.FindStringSubmatch(line)
		if m == nil {
			t.Fatalf("no comment says where this runs: %s", line)
		}
		all = append(all, placedCommand{m[1], strings.Split(m[2], " and "), m[3]})
	}
	return all
}

func TestTheGuideToTwoProvidersHasItsCommandsAndPlaceholders(t *testing.T) {
	g := readProvidersGuide(t)
	find(t, g.tunnel, "(PRIVATE_ADDRESS.*A1_KEY.*192.0.2.11.*A2_KEY.*192.0.2.12.*B1_KEY.*198.51.100.21)")
	find(t, g.fleet[0].text, "(init .* --address wg0)")
	find(t, g.run[0].text, "(IMAGE)")
}
