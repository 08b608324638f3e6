package corrosion

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// pair is a table on both sides. Both have the same columns in the same order.
type pair struct {
	name     Name
	from, to *table
}

// layout is what the schemas of both sides mean for a follower.
type layout struct {
	pairs    []pair
	problems []Problem // tables and columns that cannot be copied
	notes    []Event
}

// Problem says why a table, or a part of it, cannot be copied or compared.
type Problem struct {
	Table string `json:"table"`
	Text  string `json:"text"`
}

func (l *layout) problem(n Name, format string, args ...any) {
	l.problems = append(l.problems, Problem{n.Agent, fmt.Sprintf(format, args...)})
}

func (l *layout) note(table, text string) {
	l.notes = append(l.notes, Event{Kind: "note", Table: table, Text: text})
}

// readLayout reads both schemas and pairs their tables. If extend is set, it first
// gives the node the tables, columns and indexes that it lacks.
func readLayout(ctx context.Context, cfg Config, extend bool) (l layout, err error) {
	agent, err := readDefinitions(ctx, cfg.Agent)
	if err != nil {
		return l, err
	}
	node, err := readDefinitions(ctx, cfg.Node)
	if err != nil {
		return l, err
	}
	names := cfg.Tables
	if len(names) == 0 {
		names = l.allNames(cfg, agent, node)
	}
	refused := map[Name]string{}
	if extend {
		if node, err = l.extendNode(ctx, cfg, names, agent, node, refused); err != nil {
			return l, err
		}
	}
	for _, n := range names {
		l.match(cfg, n, agent[n.Agent], node[n.Node], refused[n])
	}
	return l, nil
}

// allNames returns the tables to follow if the user has named none.
func (l *layout) allNames(cfg Config, agent, node map[string]*definition) (names []Name) {
	for _, name := range slices.Sorted(maps.Keys(agent)) {
		switch {
		case !agent[name].replicated:
			l.note(name, "left out, because Corrosion does not replicate it: name it in --tables to copy it")
		case cfg.Back && node[name] == nil:
			l.note(name, "left out, because Firebreak has no such table")
		default:
			names = append(names, Name{name, name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(node)) {
		if cfg.Back && agent[name] == nil && name != "_followers" && name != "_followed" {
			l.note(name, "left out, because Corrosion has no such table")
		}
	}
	return names
}

// match pairs the definitions of one table; either may be nil. Refused says why the
// node has not taken the agent's definition.
func (l *layout) match(cfg Config, n Name, agent, node *definition, refused string) {
	remedy := "'firebreak follow corrosion --from' adds it"
	if cfg.Back {
		remedy = "add it to the schema files of the side that lacks it"
	} else if refused != "" {
		remedy = fmt.Sprintf("Firebreak refuses Corrosion's definition (%s): "+
			"put a corrected one into the node's schema files, or leave the table out with --tables", refused)
	}
	switch {
	case agent == nil:
		l.problem(n, "Corrosion has no such table")
	case strings.HasPrefix(n.Node, "fleet_"):
		l.problem(n, "Firebreak reserves names that begin with fleet_: choose another with --tables %s=my_%[1]s", n.Agent)
	case node == nil:
		l.problem(n, "the node has no table %s; %s", n.Node, remedy)
	case !sameKey(agent, node):
		l.problem(n, "its key is (%s) in Corrosion, and (%s) or of other types in Firebreak: "+
			"if these are different tables, choose another name with --tables %s=my_%[3]s",
			strings.Join(agent.key, ", "), strings.Join(node.key, ", "), n.Agent)
	default:
		p := pair{n, &table{db: cfg.Agent, definition: agent}, &table{db: cfg.Node, definition: node}}
		if cfg.Back {
			p.from, p.to = p.to, p.from
		}
		for _, c := range p.chooseColumns(agent, cfg.Where[n.Agent]) {
			l.problem(n, "column %s is left out, because %v lacks it; %s", c, p.to.db, remedy)
		}
		l.pairs = append(l.pairs, p)
	}
}

// sameKey reports whether both tables store the same keys in the same way.
func sameKey(a, b *definition) bool {
	return len(a.key) > 0 && len(a.key) == len(b.key) && !slices.ContainsFunc(a.key, func(k string) bool {
		return !b.inKey(k) || a.column(k).affinity != b.column(k).affinity
	})
}

// chooseColumns sets the columns to copy: the key, then the columns of the source
// that the target stores. It returns the stored columns that the target lacks.
func (p pair) chooseColumns(agent *definition, filter string) (lacking []string) {
	names := slices.Clone(agent.key)
	for _, c := range p.from.definition.columns {
		switch there := p.to.definition.column(c.name); {
		case there.name == "" && !c.generated:
			lacking = append(lacking, c.name)
		case there.name != "" && !there.generated && !agent.inKey(c.name):
			names = append(names, c.name)
		}
	}
	for _, t := range []*table{p.from, p.to} {
		t.keys, t.filter = len(agent.key), filter
		for _, name := range names {
			t.columns = append(t.columns, t.definition.column(name).name)
		}
	}
	return lacking
}

// identity is equal for pairs that copy the same columns.
func (p pair) identity() string {
	return schema.Lower(fmt.Sprintf("%q %d %q", p.name, p.from.keys, p.from.columns))
}

// check returns an error for what the user must correct before the start: a table or
// filter that cannot work, or nothing to do at all.
func (l layout) check(ctx context.Context, cfg Config) error {
	var errs []error
	paired := func(name string) bool {
		return slices.ContainsFunc(l.pairs, func(p pair) bool { return p.name.Agent == name })
	}
	for _, p := range l.problems {
		if !paired(p.Table) && (len(cfg.Tables) > 0 || len(l.pairs) == 0) {
			errs = append(errs, fmt.Errorf("table %s: %s", p.Table, p.Text))
		}
	}
	if len(l.pairs)+len(l.problems) == 0 {
		errs = append(errs, errors.New("there is no table to copy: "+
			"Corrosion replicates none, or with --to the node has none of them; --tables names others"))
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Where)) {
		if !paired(name) && !slices.ContainsFunc(l.problems, func(p Problem) bool { return p.Table == name }) {
			errs = append(errs, fmt.Errorf("--where names the table %s, which is not among those to copy: "+
				"use Corrosion's name of the table", name))
		}
	}
	for _, p := range l.pairs {
		err := p.checkFilter(ctx)
		if _, refused := errors.AsType[*refusal](err); err != nil && !refused {
			return err
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return exit.With(exit.Usage, err)
	}
	return nil
}

func (p pair) checkFilter(ctx context.Context) error {
	if p.from.filter == "" {
		return nil
	}
	for _, t := range []*table{p.from, p.to} {
		if _, err := t.db.query(ctx, sqlOf("SELECT 1 FROM "+t.name()+" WHERE "+t.condition()+" LIMIT 0")); err != nil {
			return fmt.Errorf("--where of table %s, in %v: %w", p.name.Agent, t.db, err)
		}
	}
	return nil
}
