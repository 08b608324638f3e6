package global

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// These are the tables of a global node. All are ranked: a row is replaced by one with
// a higher rank, and never deleted. No other table is replicated.
const (
	tablePresence    = "fleet_presence"
	tableRegions     = "fleet_regions"
	tableDrains      = "fleet_drains"
	tableReleases    = "fleet_releases"
	tableGenerations = "fleet_generations"
	tableRemovals    = "fleet_removals"
	tableEvicted     = "fleet_evicted"
)

func text(name string) schema.Column { return schema.Column{Name: name, Type: "TEXT", NotNull: true} }

func integer(name string) schema.Column {
	return schema.Column{Name: name, Type: "INTEGER", NotNull: true, Default: record.Of(0)}
}

// shardTables returns the tables of a region's shard. Every global node checks their
// constraints, so rows of other regions and invalid reports are withheld everywhere,
// even if one global node is faulty.
func shardTables(region fleet.Region) []schema.Table {
	subject := fmt.Sprintf("region = '%s'", region)
	rank := []string{"generation_number", "generation_bits", "stamp", "reporter"}
	ranks := []schema.Column{integer("generation_number"), integer("generation_bits"), integer("stamp"), text("reporter")}
	return []schema.Table{
		schema.Table{
			Name: tablePresence, Kind: record.Ranked, Key: []schema.Column{text("region"), text("app")},
			Columns: slices.Concat([]schema.Column{integer("class"), integer("since")}, ranks, []schema.Column{integer("arrived"), integer("held")}), RankBy: rank,
			Checks: schema.Checks(subject,
				fmt.Sprintf("length(CAST(app AS BLOB)) BETWEEN 1 AND %d", fleet.MaxAppName),
				fmt.Sprintf("class BETWEEN 0 AND %d", appreport.MaxClass),
				"(class = 0) = (since > 0)", checkReporter),
		}.WithIDs(),
		schema.Table{
			Name: tableRegions, Kind: record.Ranked, Key: []schema.Column{text("region")},
			Columns: append([]schema.Column{text("gateways"), text("locality"), integer("schema_hash")}, ranks...), RankBy: rank,
			Checks: schema.Checks(subject,
				fmt.Sprintf("length(CAST(gateways AS BLOB)) <= %d", maxGatewaysText),
				fmt.Sprintf("length(CAST(locality AS BLOB)) <= %d", fleet.MaxRegionName), checkReporter),
		}.WithIDs(),
		overrideTable(tableDrains, subject),
		overrideTable(tableReleases, subject),
	}
}

var checkReporter = fmt.Sprintf("length(CAST(reporter AS BLOB)) BETWEEN 1 AND %d", fleet.MaxNodeName)

// maxGatewaysText limits the JSON in the column gateways, in bytes.
const maxGatewaysText = appreport.MaxGateways * (len(`{"node":"","address":""},`) + fleet.MaxNodeName + appreport.MaxAddress)

// overrideTable returns a table with one kind of operator's orders about regions.
func overrideTable(name, subject string) schema.Table {
	return schema.Table{
		Name: name, Kind: record.Ranked, Key: []schema.Column{text("region")},
		Columns: []schema.Column{integer("number"), integer("until"), text("who")}, RankBy: []string{"number"},
		Checks: schema.Checks(subject, "length(CAST(who AS BLOB)) <= 256"),
	}.WithIDs()
}

// ListTables returns the tables of the list of regions and of the evicted global nodes.
// Checkpoints of a global node contain these tables.
func ListTables() []schema.Table {
	subject := fmt.Sprintf("length(CAST(region AS BLOB)) BETWEEN 1 AND %d", fleet.MaxRegionName)
	return []schema.Table{
		schema.Table{
			Name: tableGenerations, Kind: record.Ranked, Key: []schema.Column{text("region")},
			Columns: []schema.Column{integer("number"), integer("bits")}, RankBy: []string{"number", "bits"},
			Checks: schema.Checks(subject, "number > 0"),
		}.WithIDs(),
		overrideTable(tableRemovals, subject),
		schema.Table{
			Name: tableEvicted, Kind: record.Ranked, Key: []schema.Column{text("node")},
			Columns: []schema.Column{integer("boot"), text("who")}, RankBy: []string{"boot"},
			Checks: schema.Checks(fmt.Sprintf("length(CAST(node AS BLOB)) BETWEEN 1 AND %d", fleet.MaxNodeName), "length(CAST(who AS BLOB)) <= 256"),
		}.WithIDs(),
	}
}
