package global

import (
	"encoding/json"
	"fmt"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// The values of a row have the order of the table's columns in schema.go.

func presenceRow(r appreport.Record) store.Row {
	row := append(store.Row{
		record.Of(string(r.Region)), record.Of(string(r.App)), record.Of(int64(r.Class)), record.Of(r.WithdrawnSince),
	}, rankValues(r.Rank)...)
	return append(row, record.Of(r.Arrived), record.Of(r.BrakedSince))
}

func rankValues(r appreport.Rank) []record.Value {
	return []record.Value{
		record.Of(int64(r.Generation.Number)), record.Of(int64(r.Generation.Bits)), record.Of(int64(r.Timestamp)), record.Of(string(r.Reporter)),
	}
}

// rankOf decodes the four columns of a rank.
func rankOf(v []record.Value) appreport.Rank {
	return appreport.Rank{
		Generation: appreport.Generation{Number: uint64(v[0].Int), Bits: uint64(v[1].Int)},
		Timestamp:  uint64(v[2].Int), Reporter: fleet.Worker(v[3].Data),
	}
}

func rowWidth(row store.Row, want int) error {
	if len(row) != want {
		return fmt.Errorf("row has %d values, want %d", len(row), want)
	}
	return nil
}

// presenceOf decodes a row of fleet_presence. It returns an error for an invalid
// report, which can only come from another global node.
func presenceOf(row store.Row) (appreport.Record, error) {
	if err := rowWidth(row, 10); err != nil {
		return appreport.Record{}, err
	}
	r := appreport.Record{
		Region: fleet.Region(row[0].Data), App: fleet.App(row[1].Data),
		Class: appreport.Class(min(uint64(row[2].Int), uint64(appreport.MaxClass)+1)), WithdrawnSince: row[3].Int, Rank: rankOf(row[4:]),
		Arrived: row[8].Int, BrakedSince: row[9].Int,
	}
	return r, r.Check()
}

// gatewayJSON is a gateway in the column gateways.
type gatewayJSON struct {
	Node    fleet.Worker `json:"node"`
	Address string       `json:"address"`
}

func regionRow(r appreport.Region) (store.Row, error) {
	list := make([]gatewayJSON, len(r.Gateways))
	for i, g := range r.Gateways {
		list[i] = gatewayJSON(g)
	}
	gateways, err := json.Marshal(list)
	if err != nil {
		return nil, fmt.Errorf("encode gateways: %w", err)
	}
	return append(store.Row{
		record.Of(string(r.Name)), record.Of(string(gateways)), record.Of(r.Locality), record.Of(int64(r.SchemaHash)),
	}, rankValues(r.Rank)...), nil
}

func regionOf(row store.Row) (appreport.Region, error) {
	if err := rowWidth(row, 8); err != nil {
		return appreport.Region{}, err
	}
	var list []gatewayJSON
	if err := json.Unmarshal([]byte(row[1].Data), &list); err != nil {
		return appreport.Region{}, fmt.Errorf("gateways: %w", err)
	}
	r := appreport.Region{
		Name: fleet.Region(row[0].Data), Locality: row[2].Data, SchemaHash: uint64(row[3].Int), Rank: rankOf(row[4:]),
	}
	for _, g := range list {
		r.Gateways = append(r.Gateways, appreport.Gateway(g))
	}
	return r, r.Check()
}

func overrideOf(row store.Row) (directory.Override, error) {
	if err := rowWidth(row, 4); err != nil {
		return directory.Override{}, err
	}
	return directory.Override{Number: row[1].Int, Until: row[2].Int}, nil
}

func generationRow(region fleet.Region, g appreport.Generation) store.Row {
	return store.Row{record.Of(string(region)), record.Of(int64(g.Number)), record.Of(int64(g.Bits))}
}

func generationOf(row store.Row) (fleet.Region, appreport.Generation, error) {
	if err := rowWidth(row, 3); err != nil {
		return "", appreport.Generation{}, err
	}
	region := fleet.Region(row[0].Data)
	return region, appreport.Generation{Number: uint64(row[1].Int), Bits: uint64(row[2].Int)}, region.Check()
}
