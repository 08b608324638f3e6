//go:build integration

package router_test

import (
	"strings"
	"testing"
)

func TestAppsThatNoRegionAnswersForAreListed(t *testing.T) {
	w, b := fleetOfTwo(t, "")
	for _, region := range []string{"ams", "iad"} {
		w.regions[region].set("both", 1)
		w.global.report(region, "both")
	}
	lost := func() string {
		_, got := b.get("/api/v1/apps?lost=true")
		var names []string
		for _, app := range got["apps"].([]any) {
			names = append(names, app.(map[string]any)["app"].(string))
		}
		return strings.Join(names, " ")
	}
	eventually(t, "two apps", func() bool { _, all := b.get("/api/v1/apps"); return len(all["apps"].([]any)) == 2 })
	if got := lost(); got != "" {
		t.Errorf("%s is lost, though all regions answer", got)
	}
	w.global.change(func() { w.global.hidden["iad"] = true })
	eventually(t, "the app that runs only there", func() bool { return lost() == "web" })
}
