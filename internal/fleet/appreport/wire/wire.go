// Package wire converts reports to and from their protobuf messages. Decoding does not
// validate; the receiver calls Check.
package wire

import (
	"math"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// EncodeGeneration returns the message of g.
func EncodeGeneration(g appreport.Generation) *clusterv1.Generation {
	return &clusterv1.Generation{Number: g.Number, Bits: g.Bits}
}

// DecodeGeneration converts a message; a missing one gives the zero Generation.
func DecodeGeneration(m *clusterv1.Generation) appreport.Generation {
	return appreport.Generation{Number: m.GetNumber(), Bits: m.GetBits()}
}

// GenerationText formats a generation as configuration files do. It returns "" for nil.
func GenerationText(m *clusterv1.Generation) string {
	if m == nil {
		return ""
	}
	return DecodeGeneration(m).String()
}

// EncodeRecord returns the message of r, without its region: the enclosing message names
// that.
func EncodeRecord(r appreport.Record) *globalv1.Presence {
	return &globalv1.Presence{
		App: string(r.App), Class: uint32(r.Class), Stamp: r.Rank.Timestamp, SinceUnixMs: r.WithdrawnSince,
		Reporter: string(r.Rank.Reporter), Generation: EncodeGeneration(r.Rank.Generation), HeldSinceUnixMs: r.BrakedSince,
	}
}

// DecodeRecord converts a presence message of a region. Classes above 255, which are
// invalid, become 255, so that Check still refuses them.
func DecodeRecord(region fleet.Region, m *globalv1.Presence) appreport.Record {
	return appreport.Record{
		Region: region, App: fleet.App(m.GetApp()), Class: appreport.Class(min(m.GetClass(), math.MaxUint8)), WithdrawnSince: m.GetSinceUnixMs(),
		Rank:        appreport.Rank{Generation: DecodeGeneration(m.GetGeneration()), Timestamp: m.GetStamp(), Reporter: fleet.Worker(m.GetReporter())},
		BrakedSince: m.GetHeldSinceUnixMs(),
	}
}

// EncodeRegion returns the message of r.
func EncodeRegion(r appreport.Region) *globalv1.RegionRecord {
	m := &globalv1.RegionRecord{
		Region: string(r.Name), Generation: EncodeGeneration(r.Rank.Generation), Stamp: r.Rank.Timestamp, Reporter: string(r.Rank.Reporter),
		Locality: r.Locality, SchemaHash: r.SchemaHash,
	}
	for _, g := range r.Gateways {
		m.Gateways = append(m.Gateways, &globalv1.Gateway{Node: string(g.Node), Address: g.Address})
	}
	return m
}

// DecodeRegion converts a region's report about itself.
func DecodeRegion(m *globalv1.RegionRecord) appreport.Region {
	r := appreport.Region{
		Name: fleet.Region(m.GetRegion()), Locality: m.GetLocality(), SchemaHash: m.GetSchemaHash(),
		Rank: appreport.Rank{Generation: DecodeGeneration(m.GetGeneration()), Timestamp: m.GetStamp(), Reporter: fleet.Worker(m.GetReporter())},
	}
	for _, g := range m.GetGateways() {
		r.Gateways = append(r.Gateways, appreport.Gateway{Node: fleet.Worker(g.GetNode()), Address: g.GetAddress()})
	}
	return r
}
