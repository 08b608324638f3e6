//go:build integration

package hosts

import "testing"

// upgradeGuide holds the commands of the guide to upgrades.
type upgradeGuide struct {
	function  string // defines restart
	downgrade string
	forCaddy  string // comes before the new package
}

func readUpgradeGuide(t *testing.T) upgradeGuide {
	part := func(heading string) string { return section(t, "docs/guides/upgrade.md", "## "+heading) }
	return upgradeGuide{
		function:  find(t, part("Restart one host after another"), `(restart\(\) \{.*?\n\}\n)`),
		forCaddy:  inline(t, part("Upgrade one edge at a time"), "sysctl"),
		downgrade: find(t, part("Back to 0.5"), `(ssh root@iad-2 .*?)\n`),
	}
}

// This test needs no host.
func TestTheUpgradeGuideHasItsCommandsAndPlaceholders(t *testing.T) {
	find(t, readUpgradeGuide(t).downgrade, "(firebreak_OLD.deb)")
}
