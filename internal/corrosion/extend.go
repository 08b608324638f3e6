package corrosion

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// filePlace matches where a refusal points into the schema file, which the user never sees.
var filePlace = regexp.MustCompile(`^(load )?schema: |\bline \d+: `)

// extendNode gives the node what it lacks of the agent's tables, and returns the node's
// definitions afterwards. It adds the node's reasons against a table to refused. Each
// table is a request of its own, so that a refused one does not stop the others.
func (l *layout) extendNode(ctx context.Context, cfg Config, names []Name,
	agent, node map[string]*definition, refused map[Name]string,
) (map[string]*definition, error) {
	changed := false
	for _, n := range names {
		want, has := agent[n.Agent], node[n.Node]
		if want == nil || has != nil && !lacksColumn(has, want) && !lacksIndex(has, want) {
			continue
		}
		plan, err := cfg.Node.addSchema(ctx, want.source(n.Node))
		if r, ok := errors.AsType[*refusal](err); ok {
			refused[n] = filePlace.ReplaceAllString(r.reason, "")
			if has != nil && !lacksColumn(has, want) {
				l.note(n.Agent, "an index of Corrosion is left out: "+refused[n])
			}
			continue
		} else if err != nil {
			return nil, err
		}
		if len(plan.GetSteps()) > 0 {
			changed = true
			cfg.Report(Event{Kind: "schema", Table: n.Agent, Text: describe(plan)})
		}
	}
	if !changed {
		return node, nil
	}
	return readDefinitions(ctx, cfg.Node)
}

func lacksColumn(has, want *definition) bool {
	return slices.ContainsFunc(want.columns, func(c column) bool { return has.column(c.name).name == "" })
}

func lacksIndex(has, want *definition) bool {
	for name := range want.indexes {
		if has.indexes[want.indexName(name, schema.Lower(has.name))] == "" {
			return true
		}
	}
	return false
}

func describe(plan *regionpb.SchemaPlan) string {
	var steps []string
	for _, s := range plan.GetSteps() {
		name := s.GetName()
		if name == "" {
			name = s.GetTable()
		}
		steps = append(steps, s.GetAct()+" "+name)
	}
	return "in Firebreak: " + strings.Join(steps, ", ")
}
