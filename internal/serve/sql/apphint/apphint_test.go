package apphint_test

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/apphint"
)

func FuzzAnyNameStaysInItsHint(f *testing.F) {
	for _, name := range []string{"web", "", "a,b */ --\n%", `/*firebreak-apps %*/"`} {
		f.Add(name)
	}
	show := func(table string, apps []fleet.App) string { return fmt.Sprintf("%s%q", table, apps) }
	f.Fuzz(func(t *testing.T, name string) {
		apphint.Replace(name, show)
		apps := []fleet.App{"db", fleet.App(name)}
		hinted := apphint.Comment(apps) + `"m"`
		before := "SELECT '" + hinted + "' FROM "
		if got := apphint.Replace(before+hinted+" AS t", show); got != before+show(`"m"`, apps)+" AS t" {
			t.Error(got)
		}
	})
}
