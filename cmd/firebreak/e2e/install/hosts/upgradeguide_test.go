//go:build integration

package hosts

import "testing"

// upgradeGuide holds the commands of the guide to upgrades.
type upgradeGuide struct {
	function               string // defines restart
	downgrade, home        string
	proxy, dockerRun, curl string
}

func readUpgradeGuide(t *testing.T) upgradeGuide {
	part := func(heading string) string { return section(t, "docs/guides/upgrade.md", "## "+heading) }
	routes := block(t, part("Routes"), "")
	return upgradeGuide{
		function:  find(t, part("Restart one host after another"), `(restart\(\) \{.*?\n\}\n)`),
		downgrade: find(t, part("Back to 0.5"), `(ssh root@iad-2 .*?)\n`),
		home:      block(t, part("Homes"), ""),
		proxy:     find(t, routes, `(ssh root@edge-1 .*?)\n`),
		dockerRun: find(t, routes, `(ssh root@iad-1 .*?IMAGE)\n`),
		curl:      find(t, routes, `(curl .*edge-1.*)`),
	}
}

// This test needs no host.
func TestTheUpgradeGuideHasItsCommandsAndPlaceholders(t *testing.T) {
	find(t, readUpgradeGuide(t).home, "(edge-1.*iad)")
}
