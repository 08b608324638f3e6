package subscription

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

var nonconstant = []string{
	"random", "randomblob", "changes", "total_changes", "last_insert_rowid", "current_timestamp", "current_date", "current_time",
}

// checkConstant returns an error if the query's result can change without a write.
// functions are those of the query and of the views that it reads.
func checkConstant(ctx context.Context, db *sqlite.DB, sql string, args []record.Value, functions []string) error {
	for _, f := range functions {
		if slices.Contains(nonconstant, f) {
			return refused("the result of %s() changes without any write, so it cannot be watched; pass the value as a parameter", f)
		}
	}
	if !slices.ContainsFunc(functions, sqltext.IsDateFunction) {
		return nil
	}
	texts, err := withViews(ctx, db, sql)
	if err != nil {
		return err
	}
	now := slices.ContainsFunc(args, func(v record.Value) bool { return sqltext.MeansNow(v.Data) })
	for _, text := range texts {
		now = now || sqltext.TellsNow(text)
	}
	if now {
		return refused("the time of day changes without any write, so a query that uses 'now' or a date function with no time argument, such as unixepoch(), cannot be watched; pass the time as a parameter, or select the column and compare it in the client")
	}
	return nil
}

// withViews returns the query and the SQL of every view that it may read.
func withViews(ctx context.Context, db *sqlite.DB, sql string) ([]string, error) {
	views := map[string]string{}
	_, err := db.Query(ctx, query("SELECT name, sql FROM sqlite_schema WHERE type = 'view'", nil), func(_ []string, r store.Row) error {
		if r != nil {
			views[r[0].Data] = r[1].Data
		}
		return nil
	})
	texts := []string{sql}
	for i := 0; i < len(texts); i++ { // texts grows in the loop
		for name, text := range views {
			if sqltext.Mentions(texts[i], name) {
				texts = append(texts, text)
				delete(views, name)
			}
		}
	}
	return texts, err
}
