// The table-valued function generate_series: https://www.sqlite.org/series.html
#include <stdlib.h>

#include "vtab.h"

struct table {
	table_base base;
};

enum { VALUE, START, STOP, STEP, COLUMNS };

struct cursor {
	table *table; // set by SQLite
	long long column[COLUMNS], row;
	int done;
};

static int series_connect(sqlite3 *db, void *aux, int n, const char *const *args, table **out, char **error) {
	int rc = sqlite3_declare_vtab(db, "CREATE TABLE x(value, start HIDDEN, stop HIDDEN, step HIDDEN)");
	if (rc) return rc;
	return (*out = calloc(1, sizeof **out)) ? 0 : NOMEM;
}

static int series_disconnect(table *t) {
	free(t);
	return 0;
}

// series_plan asks for the arguments in the order of their columns. The number
// of the plan has a bit for each that is given.
static int series_plan(table *t, plan *p) {
	int arguments = 0;
	p->number = 0;
	for (int column = START; column < COLUMNS; column++) {
		int given = 0, usable = -1;
		for (int i = 0; i < p->constraints; i++) {
			if (p->constraint[i].column != column || p->constraint[i].op != EQUALS) continue;
			given = 1;
			if (p->constraint[i].usable && usable < 0) usable = i;
		}
		if (!given) continue;
		if (usable < 0) return CONSTRAINT; // it comes from a table that this order of the join reads later
		p->usage[usable].argument = ++arguments;
		p->usage[usable].omit = 1;
		p->number |= 1 << column;
	}
	p->cost = p->rows = p->number & 1 << STOP ? 1000 : 1LL << 31;
	return 0;
}

static int series_open(table *t, cursor **out) { return (*out = calloc(1, sizeof **out)) ? 0 : NOMEM; }

static int series_close(cursor *c) {
	free(c);
	return 0;
}

static int beyond_stop(cursor *c) { return c->column[STEP] > 0 ? c->column[VALUE] > c->column[STOP] : c->column[VALUE] < c->column[STOP]; }

static int series_filter(cursor *c, int given, const char *text, int n, sqlite3_value **args) {
	*c = (cursor){c->table, {[STOP] = 0xffffffffLL}, 1, 0};
	for (int column = START; column < COLUMNS; column++) {
		if (!(given & 1 << column)) continue;
		c->done |= sqlite3_value_type(*args) == TYPE_NULL;
		c->column[column] = sqlite3_value_int64(*args++);
	}
	if (!c->column[STEP]) c->column[STEP] = 1;
	c->column[VALUE] = c->column[START];
	c->done |= beyond_stop(c);
	return 0;
}

// series_next returns to SQLite for every row, so an interrupt ends a long series.
static int series_next(cursor *c) {
	c->row++;
	c->done = __builtin_add_overflow(c->column[VALUE], c->column[STEP], &c->column[VALUE]) || beyond_stop(c);
	return 0;
}

static int series_eof(cursor *c) { return c->done; }

static int series_column(cursor *c, sqlite3_context *result, int column) {
	sqlite3_result_int64(result, c->column[column]);
	return 0;
}

static int series_rowid(cursor *c, long long *out) {
	*out = c->row;
	return 0;
}

static const module series = {
	.connect = series_connect, .best_index = series_plan, .disconnect = series_disconnect, .open = series_open, .close = series_close,
	.filter = series_filter, .next = series_next, .eof = series_eof, .column = series_column, .rowid = series_rowid,
};

int native_series(sqlite3_stmt *s) { return sqlite3_create_module(sqlite3_db_handle(s), "generate_series", &series, 0); }
