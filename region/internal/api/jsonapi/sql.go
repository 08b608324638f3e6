package jsonapi

import (
	"cmp"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// query runs a SELECT and streams its rows.
func (h *handler) query(w http.ResponseWriter, r *http.Request) {
	var stmt httpapi.Statement
	raw, err := h.Body(w, r)
	if err == nil {
		err = httpapi.Decode(raw, &stmt)
	}
	args, err2 := stmt.Values()
	if err := cmp.Or(err, err2); err != nil {
		httpapi.Fail(w, err)
		return
	}
	out := h.Stream(w, r)
	err = h.cfg.API.Query(&regionv1.QueryRequest{Sql: stmt.SQL, Args: args}, httpapi.SendTo(r.Context(), func(res *regionv1.QueryResponse) error {
		if !out.Begun() {
			if err := out.Send("", "columns", httpapi.Columns(res.GetColumns())); err != nil {
				return err
			}
		}
		for _, row := range res.GetRows() {
			if err := out.Add("", "row", append(sqlvalue.AppendAPIRow([]byte(`{"row":`), sqlvalue.FromRow(row)), '}')); err != nil {
				return err
			}
		}
		if end := res.GetEnd(); end != nil {
			b, err := httpapi.JSON(end)
			if err != nil {
				return err
			}
			return out.Send("", "end", append(append([]byte(`{"end":`), b...), '}'))
		}
		return out.Flush()
	}))
	out.Finish(err)
}

// exec runs statements that write, in one transaction.
func (h *handler) exec(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Statements  []httpapi.Statement `json:"statements"`
		LocalTables bool                `json:"local_tables"`
	}
	raw, err := h.Body(w, r)
	if err == nil {
		err = httpapi.Decode(raw, &body)
	}
	if err == nil && len(body.Statements) == 0 {
		err = status.Error(codes.InvalidArgument, `at least one statement is required: {"statements": [{"sql", "args"}]}`)
	}
	req := &regionv1.ExecRequest{LocalTables: body.LocalTables}
	for _, s := range body.Statements {
		args, err2 := s.Values()
		err = cmp.Or(err, err2)
		req.Statements = append(req.Statements, &regionv1.Statement{Sql: s.SQL, Args: args})
	}
	var res *regionv1.ExecResponse
	if err == nil {
		res, err = h.cfg.API.Exec(r.Context(), req)
	}
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	b := jsonvalue.AppendList([]byte(`{"results":`), res.GetResults(), appendResult)
	point, err := httpapi.JSON(res.GetWritten())
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	b = append(append(append(b, `,"written":`...), point...), "}\n"...)
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(b)
}

func appendResult(b []byte, r *regionv1.StatementResult) []byte {
	b = jsonvalue.Append(append(b, `{"rows_affected":`...), record.Of(r.GetRowsAffected()))
	b = jsonvalue.AppendList(append(b, `,"rows":`...), r.GetRows(), func(b []byte, row *clusterv1.Row) []byte {
		return sqlvalue.AppendAPIRow(b, sqlvalue.FromRow(row))
	})
	return append(b, '}')
}
