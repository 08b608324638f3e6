// Package sqlvalue converts SQL values ([record.Value]) to the forms in which users send and read
// them, and back. Each form has a file:
//   - sqlvalue: protobuf messages
//   - text: tables, and the arguments of commands
//   - json: the JSON of commands
//   - csv: the fields of CSV files
//   - api: the JSON API of nodes and routers
//
// The reference pages document these forms, and scripts rely on them. Package jsonvalue has the form
// that Corrosion's clients expect.
package sqlvalue

import (
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Row is the values of one row. It is encoded as the JSON of commands: see [AppendJSON].
type Row []record.Value

// FromProto converts a message to a value. NaN becomes NULL, as in SQLite.
func FromProto(v *clusterv1.Value) record.Value {
	switch k := v.GetKind().(type) {
	case *clusterv1.Value_Integer:
		return record.Of(k.Integer)
	case *clusterv1.Value_Real:
		return record.Of(k.Real)
	case *clusterv1.Value_Text:
		return record.Of(string(k.Text))
	case *clusterv1.Value_Blob:
		return record.Value{Type: record.Blob, Data: string(k.Blob)}
	}
	return record.Value{}
}

// FromRow converts a message to a row.
func FromRow(r *clusterv1.Row) Row {
	out := make(Row, len(r.GetValues()))
	for i, v := range r.GetValues() {
		out[i] = FromProto(v)
	}
	return out
}

// ToRow converts a row to a message.
func ToRow(r []record.Value) *clusterv1.Row {
	out := &clusterv1.Row{Values: make([]*clusterv1.Value, len(r))}
	values := make([]clusterv1.Value, len(r)) // one allocation: large results have many values
	for i, v := range r {
		switch v.Type {
		case record.Integer:
			values[i].Kind = &clusterv1.Value_Integer{Integer: v.Int}
		case record.Real:
			values[i].Kind = &clusterv1.Value_Real{Real: v.Real}
		case record.Text:
			values[i].Kind = &clusterv1.Value_Text{Text: []byte(v.Data)}
		case record.Blob:
			values[i].Kind = &clusterv1.Value_Blob{Blob: []byte(v.Data)}
		}
		out.Values[i] = &values[i]
	}
	return out
}
