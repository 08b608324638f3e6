package query

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// maxAdvised is how many statements of a transaction are checked for warnings.
const maxAdvised = 20

// warnings returns the warnings about statements, if they are wanted.
func (n Node) warnings(ctx context.Context, statements ...Statement) []string {
	if !n.Warn {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	return nodeWarnings(ctx, n.Conn, statements...)
}

// nodeWarnings returns the warnings about statements for a node.
func nodeWarnings(ctx context.Context, conn *client.Conn, statements ...Statement) (warnings []string) {
	read := func(ctx context.Context, s sqladvice.Statement) ([]sqlvalue.Row, error) {
		a, err := FromNode(ctx, conn, &regionpb.QueryRequest{Sql: s.SQL, Args: sqlvalue.ToRow(s.Args).GetValues()})
		return a.Rows, err
	}
	for _, s := range statements[:min(len(statements), maxAdvised)] {
		warnings = append(warnings, sqladvice.Warnings(ctx, sqladvice.Statement{SQL: s.SQL, Args: s.Args}, read)...)
	}
	return warnings
}

// routerWarnings returns the warnings about a statement that a router has answered.
func routerWarnings(ctx context.Context, conn *client.Conn, s sqladvice.Statement, end *routerpb.QueryEnd) []string {
	return sqladvice.Warnings(ctx, s, func(ctx context.Context, s sqladvice.Statement) ([]sqlvalue.Row, error) {
		a, err := FromRouter(ctx, conn, s.RouterRequest(end))
		return a.Rows, err
	})
}
