package claims

import (
	"strings"
	"testing"
)

const thePage = "../../../docs/claims.md"

func TestEveryClaimOfThePageShowsAnOutput(t *testing.T) {
	page, claims, err := read(thePage)
	if err != nil || len(claims) == 0 {
		t.Fatal(len(claims), err)
	}
	for _, c := range claims {
		if !strings.Contains(page[c.output[0]:c.output[1]], " CPUs (") {
			t.Errorf("%s has no output: run make claims REWRITE=1", c.title)
		}
	}
}
