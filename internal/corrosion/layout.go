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
	back     bool        // the node is the source
	agreed   *agreements // nil if no follower has run
	hasher   hasher      // set by the user of the pair, because it takes time
}

func (p pair) node() *table {
	if p.back {
		return p.from
	}
	return p.to
}

func (p pair) agent() *table {
	if p.back {
		return p.to
	}
	return p.from
}

// purpose says what a layout is for.
type purpose int

const (
	copying purpose = iota
	comparing
)

// layout is what the schemas of both sides mean for a follower.
type layout struct {
	purpose  purpose
	pairs    []pair
	problems []Problem // tables and columns that cannot be copied
	omitted  []Problem // tables and columns that a comparison need not look at
	notes    []Event
}

// Problem says why a table, or a part of it, cannot be copied or compared.
type Problem struct {
	Table string `json:"table"`
	Text  string `json:"text"`
	Rows  int    `json:"rows,omitempty"` // if it is about rows
}

func (l *layout) problem(n Name, format string, args ...any) {
	l.problems = append(l.problems, Problem{Table: n.Agent, Text: fmt.Sprintf(format, args...)})
}

func (l *layout) note(table, text string) {
	l.notes = append(l.notes, Event{Kind: "note", Table: table, Text: text})
}

// omit notes a table that is left out.
func (l *layout) omit(table, why string) {
	l.note(table, "skipped, because "+why)
	l.omitted = append(l.omitted, Problem{Table: table, Text: "the table, because " + why})
}

// readLayout reads both schemas and pairs their tables. For copying to the node, it
// first gives the node the tables, columns and indexes that it lacks.
func readLayout(ctx context.Context, cfg Config, purpose purpose) (l layout, err error) {
	l.purpose = purpose
	agent, err := readDefinitions(ctx, cfg.Agent)
	if err != nil {
		return l, err
	}
	node, err := readDefinitions(ctx, cfg.Node)
	if err != nil {
		return l, err
	}
	names := l.chooseTables(cfg, agent, node)
	refused := map[Name]string{}
	if purpose == copying && !cfg.Back {
		if node, err = l.extendNode(ctx, cfg, names, agent, node, refused); err != nil {
			return l, err
		}
	}
	for _, n := range names {
		l.match(cfg, n, agent[n.Agent], node[n.Node], refused[n])
	}
	for i, p := range l.pairs {
		if node[agreedPrefix+p.name.Node] != nil && node["_followed"] != nil && node["_followed_versions"] != nil {
			l.pairs[i].agreed = newAgreements(cfg.Node, p.name.Node)
		}
	}
	return l, nil
}

// chooseTables returns the tables that the user has named, or else all that Corrosion replicates.
func (l *layout) chooseTables(cfg Config, agent, node map[string]*definition) []Name {
	names := slices.Clone(cfg.Tables)
	for _, name := range slices.Sorted(maps.Keys(agent)) {
		switch {
		case slices.ContainsFunc(cfg.Tables, func(n Name) bool { return n.Agent == name }):
		case len(cfg.Tables) > 0:
			l.omitted = append(l.omitted, Problem{Table: name, Text: "the table, because --tables does not name it"})
		case !agent[name].replicated:
			l.omit(name, "Corrosion does not replicate it: name it in --tables to copy it")
		default:
			names = append(names, Name{name, name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(node)) {
		own := strings.HasPrefix(name, agreedPrefix) || slices.Contains([]string{"_followed", "_followed_versions", "_followers"}, name)
		named := slices.ContainsFunc(names, func(n Name) bool { return n.Node == name })
		if agent[name] == nil && !own && !named && (l.purpose == comparing || cfg.Back && len(cfg.Tables) == 0) {
			l.omit(name, "Corrosion has no such table")
		}
	}
	return names
}

// match pairs the definitions of one table; either may be nil. Refused says why the
// node has not taken the agent's definition.
func (l *layout) match(cfg Config, n Name, agent, node *definition, refused string) {
	remedy := "'firebreak follow corrosion --from' adds it"
	if cfg.Back {
		remedy = "add it to the schema files of the side where it is missing"
	} else if refused != "" {
		remedy = fmt.Sprintf("Firebreak rejects Corrosion's definition (%s): "+
			"put a corrected one, with the same column types, into the node's schema files, or leave the table out with --tables", refused)
	}
	switch {
	case agent == nil:
		l.problem(n, "Corrosion has no such table")
	case strings.HasPrefix(n.Node, "fleet_"):
		l.problem(n, "Firebreak reserves names that begin with fleet_: choose another table name with --tables %s=my_%[1]s", n.Agent)
	case slices.ContainsFunc(agent.key, func(k string) bool { return agent.column(k).affinity == schema.AffinityReal }):
		l.problem(n, "Firebreak does not support primary keys of type REAL: in Corrosion, move the rows to a table with an INTEGER or TEXT key, "+
			"and leave this table out with --tables")
	case node == nil:
		l.problem(n, "the node has no table %s; %s", n.Node, remedy)
	case !sameKey(agent, node):
		l.problem(n, "its primary key is (%s) in Corrosion, but (%s) in Firebreak, or the types differ: "+
			"if these are different tables, choose another name with --tables %s=my_%[3]s",
			strings.Join(agent.key, ", "), strings.Join(node.key, ", "), n.Agent)
	default:
		p := pair{name: n, from: &table{db: cfg.Agent, definition: agent}, to: &table{db: cfg.Node, definition: node}, back: cfg.Back}
		if cfg.Back {
			p.from, p.to = p.to, p.from
		}
		l.chooseColumns(p, cfg.Where[n.Agent], remedy)
		l.pairs = append(l.pairs, p)
	}
}

// sameKey reports whether both tables store the same keys in the same way.
func sameKey(a, b *definition) bool {
	return len(a.key) > 0 && len(a.key) == len(b.key) && !slices.ContainsFunc(a.key, func(k string) bool {
		return !b.inKey(k) || a.column(k).affinity != b.column(k).affinity
	})
}

// chooseColumns sets the columns of a pair: the key, then the columns of the source that the
// target stores. A comparison also gets those that the target generates.
func (l *layout) chooseColumns(p pair, filter, remedy string) {
	agent := p.agent().definition
	names := slices.Clone(agent.key)
	lacks := func(t, other *table, c column) {
		if !c.generated && (t == p.to || l.purpose == comparing && t == p.node()) {
			l.problem(p.name, "column %s is skipped, because it is missing in %v; %s", c.name, t.db, remedy)
		} else {
			l.omitted = append(l.omitted, Problem{Table: p.name.Agent, Text: fmt.Sprintf("column %s, which only %v has", c.name, other.db)})
		}
	}
	for _, c := range p.from.definition.columns {
		switch there := p.to.definition.column(c.name); {
		case there.name == "":
			lacks(p.to, p.from, c)
		case !agent.inKey(c.name) && (!there.generated || l.purpose == comparing):
			names = append(names, c.name)
		}
	}
	for _, c := range p.to.definition.columns {
		if p.from.definition.column(c.name).name == "" {
			lacks(p.from, p.to, c)
		}
	}
	for _, t := range []*table{p.from, p.to} {
		t.keys, t.filter = len(agent.key), filter
		for _, name := range names {
			t.columns = append(t.columns, t.definition.column(name).name)
		}
	}
}

// identity is equal for pairs that copy the same columns of the same agent.
func (p pair) identity() string {
	return schema.Lower(fmt.Sprintf("%p %q %d %q", p.agent().db, p.name, p.from.keys, p.from.columns))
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
			"Corrosion replicates none; name unreplicated tables with --tables"))
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Where)) {
		if !paired(name) && !slices.ContainsFunc(l.problems, func(p Problem) bool { return p.Table == name }) {
			errs = append(errs, fmt.Errorf("--where names the table %s, which is not being copied: "+
				"use the name that the table has in Corrosion", name))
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
