package corrosion

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// filePlace matches where a refusal points into the schema file, which the user never sees.
var filePlace = regexp.MustCompile(`^(load )?schema: |\bline \d+: `)

// extendNode gives the node what it lacks of the agent's tables, and returns the node's
// definitions afterwards. It adds the node's reasons against a table or its columns to refused. Each
// table, new column and new index is a request of its own, so that a refused one stops no other.
func (l *layout) extendNode(ctx context.Context, cfg Config, names []Name,
	agent, node map[string]*definition, refused map[Name]string,
) (map[string]*definition, error) {
	changed := false
	for _, n := range names {
		want := agent[n.Agent]
		if want == nil {
			continue
		}
		var failure error
		add := func(without []string, indexes ...string) (reason string) {
			if failure != nil {
				return ""
			}
			plan, err := cfg.Node.addSchema(ctx, want.source(n.Node, without, indexes))
			if r, ok := errors.AsType[*refusal](err); ok {
				return filePlace.ReplaceAllString(r.reason, "")
			}
			if failure = err; len(plan.GetSteps()) > 0 {
				changed = true
				cfg.Report(Event{Kind: "schema", Table: n.Agent, Text: describe(plan)})
			}
			return ""
		}
		refused[n] = l.extendTable(n, want, node[n.Node], add)
		if failure != nil {
			return nil, failure
		}
	}
	if !changed {
		return node, nil
	}
	return readDefinitions(ctx, cfg.Node)
}

// extendTable adds what has lacks of want; has may be nil. Add sends want without some columns and with
// some indexes. Both return the node's reason if it refuses the table or a column.
func (l *layout) extendTable(n Name, want, has *definition, add func(without []string, indexes ...string) string) (refused string) {
	if has == nil {
		if refused = add(nil); refused != "" {
			return refused
		}
		has = &definition{columns: want.columns}
	}
	var lacking []string
	for _, c := range want.columns {
		if has.column(c.name).name == "" {
			lacking = append(lacking, c.name)
		}
	}
	var reasons []string
	for _, name := range slices.Clone(lacking) {
		others := slices.DeleteFunc(slices.Clone(lacking), func(c string) bool { return c == name })
		if reason := add(others); reason == "" {
			lacking = others
		} else if !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(want.indexes)) {
		if sameTokens(body(want.indexes[name]), body(has.indexes[want.indexName(name, n.Node)])) {
			continue
		}
		if reason := add(lacking, name); reason != "" {
			l.note(n.Agent, "skipped one of Corrosion's indexes: "+reason)
		}
	}
	return strings.Join(reasons, "; ")
}

// sameTokens ignores spaces, and the quotes and case of names.
func sameTokens(a, b []sqltext.Token) bool {
	return slices.EqualFunc(a, b, func(a, b sqltext.Token) bool {
		if a.Kind == sqltext.String || b.Kind == sqltext.String {
			return a.Text == b.Text
		}
		return sameName(a.Ident(), b.Ident())
	})
}

func describe(plan *regionpb.SchemaPlan) string {
	var steps []string
	for _, s := range plan.GetSteps() {
		steps = append(steps, s.GetAct()+" "+cmp.Or(s.GetName(), s.GetTable()))
	}
	return "changed the schema in Firebreak: " + strings.Join(steps, ", ")
}
