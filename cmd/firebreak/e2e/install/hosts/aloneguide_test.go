package hosts

import "testing"

// aloneGuide holds the commands for the README's fleet without the package.
type aloneGuide struct {
	install             string
	first, worker, edge string
}

func readAloneGuide(t *testing.T) aloneGuide {
	commands := func(heading string) string {
		return block(t, section(t, "docs/guides/without-package.md", "## "+heading), "sh")
	}
	return aloneGuide{
		install: find(t, readPage(t, "docs/guides/install.md"), "(go install [^`\n]*@latest)"),
		first:   commands("The first host"),
		worker:  commands("Each Docker host"),
		edge:    commands("Caddy's host"),
	}
}

func TestTheGuideToTheProgramAloneHasItsPlaceholders(t *testing.T) {
	g := readAloneGuide(t)
	find(t, g.worker, "(fb1_…)")
	find(t, g.edge, "(EDGE_TOKEN.*https://acme-v02)")
}
