//go:build integration

package claims

import (
	"strings"
	"testing"
)

func TestClaimsHoldInTheirShortForm(t *testing.T) {
	if testing.Short() {
		t.Skip("only runs other programs")
	}
	runShort(t, func(c claim) bool { return !c.timed })
}

func runShort(t *testing.T, chosen func(claim) bool) {
	_, claims, err := read(thePage)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range claims {
		if !chosen(c) {
			continue
		}
		t.Run(c.title, func(t *testing.T) {
			if !c.timed {
				t.Parallel()
			}
			output, err := c.run(t.Context(), "../../..", true)
			if t.Log("\n" + output); err != nil || !strings.Contains(output, "|") {
				t.Errorf("%s: want a table, got %v", c.script(true), err)
			}
		})
	}
}
