package directory

import (
	"encoding/binary"
	"errors"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

func appendGeneration(b []byte, g appreport.Generation) []byte {
	return binary.BigEndian.AppendUint64(binary.AppendUvarint(b, g.Number), g.Bits)
}

func appendRecord(b []byte, r appreport.Region) []byte {
	b = varint.AppendString(b, r.Locality)
	b = binary.BigEndian.AppendUint64(b, r.SchemaHash)
	b = appendGeneration(b, r.Rank.Generation)
	b = binary.AppendUvarint(b, r.Rank.Timestamp)
	b = varint.AppendString(b, string(r.Rank.Reporter))
	b = binary.AppendUvarint(b, uint64(len(r.Gateways)))
	for _, g := range r.Gateways {
		b = varint.AppendString(varint.AppendString(b, string(g.Node)), g.Address)
	}
	return b
}

// decoder reads the format of the functions above.
type decoder struct{ varint.Reader }

func (d *decoder) generation() appreport.Generation {
	return appreport.Generation{Number: d.Uvarint(), Bits: d.Uint64()}
}

func (d *decoder) record(name fleet.Region) appreport.Region {
	out := appreport.Region{
		Name: name, Locality: d.String(), SchemaHash: d.Uint64(),
		Rank: appreport.Rank{Generation: d.generation(), Timestamp: d.Uvarint(), Reporter: fleet.Worker(d.String())},
	}
	n := d.Uvarint()
	if n > appreport.MaxGateways {
		d.Fail(errors.New("too many gateways"))
	}
	for ; n > 0 && d.Err == nil; n-- {
		out.Gateways = append(out.Gateways, appreport.Gateway{Node: fleet.Worker(d.String()), Address: d.String()})
	}
	return out
}
