// Package table defines the built-in tables of a region and the view of current claims,
// and converts their rows to Go values. The names of these tables begin with fleet_.
// Users read them with SQL; only the API of a worker's own node writes them.
//
// docs/reference/tables.md describes each column.
//
// This package is not a supported API: any release may change it.
package table

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// These are the names of the built-in tables and of the view.
const (
	Machines = "fleet_machines"
	Health   = "fleet_health"
	Workers  = "fleet_workers"
	Probe    = "fleet_probe"
	Reclaims = "fleet_reclaims"
	Evicted  = "fleet_evicted"
	Current  = "fleet_current"
)

// All returns the definitions of the built-in tables with their ids.
func All() []schema.Table {
	out := []schema.Table{machines(), health(), workers(), probe(), reclaims(), evicted()}
	for i := range out {
		out[i] = out[i].WithIDs()
	}
	return out
}

// IsUsers reports whether a table is replicated, and not built in.
func IsUsers(t schema.Table) bool { return t.Kind != 0 && !strings.HasPrefix(t.Name, "fleet_") }

func machines() schema.Table {
	return schema.Table{
		Name: Machines, Kind: record.Owned,
		Key: []schema.Column{text("worker"), text("id")},
		Columns: []schema.Column{
			text("app"),
			text("state"),
			textOr("why", ""),
			textOr("services", "[]"),
			textOr("addresses", "[]"),
			textOr("image", ""),
			textOr("resources", ""),
			textOr("metadata", ""),
			integerOr("epoch", 1),
			integerOr("grant", 0),
			textOr("moved_to", ""),
		},
		Checks: schema.Checks(
			`typeof("epoch") = 'integer' AND "epoch" >= 0`,
			`typeof("grant") = 'integer' AND "grant" >= 0`,
		),
		// Few machines are ever taken over. For all others, fleet_current finds no
		// entry in this index and reads no further row.
		Indexes: []schema.Index{{Name: "fleet_machines_taken", Terms: `"id", "epoch"`, Where: `"epoch" > 1`}},
	}
}

func health() schema.Table {
	return schema.Table{
		Name: Health, Kind: record.Owned,
		Key:     []schema.Column{text("worker"), text("id")},
		Columns: []schema.Column{text("status"), integerOr("since", 0)},
	}
}

func workers() schema.Table {
	return schema.Table{
		Name: Workers, Kind: record.Owned,
		Key: []schema.Column{text("worker")},
		Columns: []schema.Column{
			textOr("locality", ""),
			textOr("addresses", "[]"),
			textOr("capacity", ""),
			textOr("state", WorkerActive),
			textOr("gateway", ""),
		},
	}
}

func probe() schema.Table {
	return schema.Table{
		Name: Probe, Kind: record.Owned,
		Key:     []schema.Column{text("worker")},
		Columns: []schema.Column{integerOr("at", 0)},
	}
}

// reclaims is always empty. Every stored database and checkpoint has this table, and the store
// never drops one.
func reclaims() schema.Table {
	return schema.Table{
		Name: Reclaims, Kind: record.Ranked,
		Key:     []schema.Column{text("id")},
		Columns: []schema.Column{integer("epoch"), text("owner"), textOr("who", ""), textOr("why", "")},
		RankBy:  []string{"epoch"},
		Checks:  schema.Checks(`typeof("epoch") = 'integer' AND "epoch" >= 0`),
	}
}

func evicted() schema.Table {
	return schema.Table{
		Name: Evicted, Kind: record.Ranked,
		Key:     []schema.Column{text("worker")},
		Columns: []schema.Column{integer("boot"), textOr("who", "")},
		RankBy:  []string{"boot"},
		Evicts:  true,
	}
}

func text(name string) schema.Column {
	return schema.Column{Name: name, Type: "TEXT", NotNull: true}
}

func textOr(name, def string) schema.Column {
	return schema.Column{Name: name, Type: "TEXT", NotNull: true, Default: record.Of(def)}
}

func integer(name string) schema.Column {
	return schema.Column{Name: name, Type: "INTEGER", NotNull: true}
}

func integerOr(name string, def int64) schema.Column {
	return schema.Column{Name: name, Type: "INTEGER", NotNull: true, Default: record.Of(def)}
}
