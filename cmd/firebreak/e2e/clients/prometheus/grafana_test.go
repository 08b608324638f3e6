//go:build integration

package prometheus

import (
	"encoding/json"
	"os"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// panelsHaveData waits until every query of the dashboards' panels of one type gives data.
func (p prometheus) panelsHaveData(panelType string) {
	p.t.Helper()
	variables := strings.NewReplacer("$region", ".*", "$__rate_interval", "1m")
	queries := 0
	for _, name := range []string{"fleet", "region", "router"} {
		for _, panel := range p.panelsOf(name) {
			if panel.Type != "timeseries" && panel.Type != "table" {
				p.t.Errorf("no test reads the panel %q of type %s", panel.Title, panel.Type)
			}
			if panel.Type != panelType {
				continue
			}
			for _, target := range panel.Targets {
				queries++
				harness.Await(p.t, name+": "+panel.Title, func() error { return p.has(variables.Replace(target.Expr)) })
			}
		}
	}
	if queries == 0 {
		p.t.Errorf("no panel of type %s", panelType)
	}
}

type panel struct {
	Title, Type string
	Targets     []struct{ Expr string }
}

func (p prometheus) panelsOf(dashboard string) []panel {
	p.t.Helper()
	data, err := os.ReadFile(deployed + "grafana/" + dashboard + ".json")
	if err != nil {
		p.t.Fatal(err)
	}
	var d struct{ Panels []panel }
	if err := json.Unmarshal(data, &d); err != nil || len(d.Panels) == 0 {
		p.t.Fatalf("dashboard %s: %d panels, %v", dashboard, len(d.Panels), err)
	}
	return d.Panels
}
