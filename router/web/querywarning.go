package web

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// queryWarnings returns the warnings about a query whose answer has this end.
func (h *handler) queryWarnings(ctx context.Context, req *routerv1.QueryRequest, end *routerv1.QueryEnd) []string {
	asked := sqladvice.Statement{SQL: req.GetSql(), Args: sqlvalue.FromRow(&clusterv1.Row{Values: req.GetArgs()}), Merged: req.GetMerged()}
	return sqladvice.Warnings(ctx, asked, func(ctx context.Context, s sqladvice.Statement) (rows []sqlvalue.Row, err error) {
		err = h.Query(s.RouterRequest(end), httpapi.SendTo(ctx, func(resp *routerv1.QueryResponse) error {
			for _, row := range resp.GetRows() {
				rows = append(rows, sqlvalue.FromRow(row))
			}
			return nil
		}))
		return rows, err
	})
}
