// The plans that a table offers to SQLite. No plan lets SQLite omit a test, so a table may return
// more rows than match, but never fewer.
#include <math.h>

#include "table.h"

static int finish(plan *p, sqlite3_str *text, double rows) {
	p->cost = rows + 1;
	p->rows = (long long)rows + 1;
	p->free_text = 1;
	p->text = sqlite3_str_finish(text);
	return p->text ? 0 : NOMEM;
}

static void describe_value(sqlite3_str *text, native_value v) {
	if (v.type == TYPE_INTEGER || v.type == TYPE_REAL) {
		sqlite3_str_appendf(text, ",\"Type\":%d,\"Bits\":%lld", v.type, v.integer);
	} else if (v.type != TYPE_NULL) {
		sqlite3_str_appendf(text, ",\"Type\":%d,\"Hex\":\"", v.type);
		for (unsigned i = 0; i < v.size; i++) sqlite3_str_appendf(text, "%02x", v.bytes[i]);
		sqlite3_str_appendf(text, "\"");
	}
}

// The plan claims each constraint that it describes. SQLite also offers constraints that must not
// filter the table, such as those on the left table in the ON of a LEFT JOIN. It never chooses a
// plan that claims one of those.
int native_describe_scan(const native_table *t, plan *p) {
	sqlite3_str *text = sqlite3_str_new(0);
	double rows = 1e9;
	int claimed = 0;
	sqlite3_str_appendf(text, "{\"Table\":%d,\"Used\":%llu,\"Constraints\":[", t->number, p->columns_used);
	for (int i = 0; i < p->constraints && i < MAX_KEYS; i++) {
		int op = p->constraint[i].op;
		sqlite3_value *constant = 0;
		if (!p->constraint[i].usable) continue;
		if (op != IS_NULL && op != IS_NOT_NULL && sqlite3_vtab_rhs_value(p, i, &constant)) continue;
		sqlite3_str_appendf(text, "%s{\"Column\":%d,\"Op\":%d,\"Collation\":\"%s\"", claimed ? "," : "",
			p->constraint[i].column, op, sqlite3_vtab_collation(p, i));
		if (constant) describe_value(text, native_value_of(constant));
		sqlite3_str_appendf(text, "}");
		p->usage[i].argument = ++claimed;
		rows /= op == EQUALS ? 50 : 5;
	}
	sqlite3_str_appendf(text, "],\"Others\":%d,\"Order\":[", p->constraints - claimed);
	for (int i = 0; i < p->orders; i++) {
		sqlite3_str_appendf(text, "%s{\"Column\":%d,\"Descending\":%s}", i ? "," : "", p->order[i].column,
			p->order[i].descending ? "true" : "false");
	}
	sqlite3_str_appendf(text, "]}");
	return finish(p, text, rows);
}

// The estimates only have to make each further key cheaper, and the key of a join cheapest.
int native_plan_lookup(const native_table *t, plan *p) {
	sqlite3_str *text = sqlite3_str_new(0);
	double rows = t->rows + 100.0;
	int keys = 0;
	sqlite3_str_appendf(text, " "); // an empty text would look like a lack of memory
	for (int i = 0; i < p->constraints && i < MAX_KEYS; i++) {
		int op = p->constraint[i].op;
		int column = p->constraint[i].column;
		sqlite3_value *constant;
		if (!p->constraint[i].usable || (op != EQUALS && op != IS) || sqlite3_vtab_in(p, i, -1)) continue;
		if (column < 0 || t->sources[column] == NATIVE_ABSENT) continue;
		sqlite3_str_appendf(text, "%d%c", column, op == IS ? '~' : '=');
		p->usage[i].argument = ++keys;
		int broad = t->sources[column] == NATIVE_LABEL || !sqlite3_vtab_rhs_value(p, i, &constant);
		rows = broad ? rows / 3 : fmin(sqrt(rows), rows / 3);
	}
	return finish(p, text, rows);
}
