package httpapi

import (
	"cmp"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Statement is the JSON form of an SQL statement.
type Statement struct {
	SQL  string            `json:"sql"`
	Args []json.RawMessage `json:"args"`
}

// Values converts the arguments to protobuf.
func (s Statement) Values() ([]*clusterv1.Value, error) {
	out := make(sqlvalue.Row, len(s.Args))
	for i, a := range s.Args {
		v, err := sqlvalue.ParseAPI(a)
		if err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "argument %d: %v", i+1, err)
		}
		out[i] = v
	}
	return sqlvalue.ToRow(out).GetValues(), nil
}

// Columns returns the first line of a result: the names of its columns.
func Columns(names []string) []byte {
	b, _ := json.Marshal(object{"columns": names}) // strings always encode
	return b
}

// Decode reads the body of an SQL request. It refuses unknown fields, so that a misspelt one is not ignored.
func Decode(raw []byte, into any) error {
	err := cmp.Or(jsonv2.Unmarshal(raw, into, json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true)), jsonvalue.CheckUnicode(raw))
	var shape *json.UnmarshalTypeError
	switch {
	case errors.As(err, &shape):
		return status.Errorf(codes.InvalidArgument, "invalid request body: %s cannot be a JSON %s", cmp.Or(shape.Field, "it"), shape.Value)
	case err != nil:
		return status.Errorf(codes.InvalidArgument, "invalid request body: %v", err)
	}
	return nil
}
