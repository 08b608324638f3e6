package postgres

import (
	"cmp"
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// compute runs a SELECT in this process. It may read the regions' answers as the table "rows",
// unless they are nil.
func (s *session) compute(ctx context.Context, q Query, answers, out *Result) error {
	ctx, cancel := context.WithTimeout(ctx, s.settings.timeout())
	defer cancel()
	sp := s.server.cfg.Statements.Spool()
	defer sp.Close()
	st := mergedsql.Statement{SQL: q.SQL, Args: q.Args}
	if answers != nil {
		if err := answers.finishPart(); err != nil {
			return err
		}
		rows := mergedsql.Answers(answers.names()[1:], answers.parts)
		rows.Columns[0].Hidden = false // as in the port's answers
		st.Tables = []mergedsql.Table{rows}
	}
	result, err := s.server.cfg.Statements.Run(ctx, st, sp)
	if err != nil {
		return err
	}
	out.SetColumns(result.Columns)
	return result.Rows.Each(func(row []record.Value) error { return out.Add("", row) })
}

// reduce replaces a result by that of a SELECT over its rows.
func (s *session) reduce(ctx context.Context, sql string, out *Result) error {
	all := *out
	defer all.close()
	*out = *s.newResult()
	out.warnings = all.warnings
	st, err := translateReduce(sql, all.columns)
	if err == nil {
		err = s.compute(ctx, Query{SQL: st.SQL}, &all, out)
	}
	if err != nil {
		e := errorOf(err).In(settingReduce)
		return e.WithHint("%s", cmp.Or(e.Hint, "This setting applies to every SELECT of the transaction."))
	}
	expect(st, out, false)
	return nil
}

func translateReduce(sql string, columns []pgvalue.Column) (*pgrewrite.Statement, error) {
	statements, err := split(sql)
	if err != nil {
		return nil, err
	}
	if len(statements) != 1 {
		return nil, sqlstate.SyntaxError.Errorf("want a single SELECT from the table named 'rows'")
	}
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].Name = schema.Lower(columns[i].Name)
	}
	return pgrewrite.Translate(statements[0], pgrewrite.Schema{"rows": columns})
}
