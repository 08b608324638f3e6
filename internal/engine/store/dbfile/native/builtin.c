// Limits for SQLite's built-in functions. SQLite looks for an interrupt only at the end of a loop of
// its program: not inside a function, and not between the calls of one expression. So each function
// gets a wrapper that looks first. Those whose time grows with the product of their arguments' sizes
// also refuse large ones. That depends on the values alone, so all nodes agree about a CHECK.
//
// The public interface can only replace a function. Its results could then differ from those of other
// programs, and LIKE and GLOB would use no index. So this file changes SQLite's table of functions.
#include <stdio.h>
#include <string.h>

#include "vtab.h"

SQLITE(int) sqlite3_libversion_number(void);
SQLITE(int) sqlite3_open(const char *, sqlite3 **);
SQLITE(int) sqlite3_close(sqlite3 *);
SQLITE(int) sqlite3_prepare_v2(sqlite3 *, const char *, int, sqlite3_stmt **, const char **);
SQLITE(int) sqlite3_step(sqlite3_stmt *);
SQLITE(int) sqlite3_finalize(sqlite3_stmt *);
SQLITE(const unsigned char *) sqlite3_column_text(sqlite3_stmt *, int);
SQLITE(int) sqlite3_column_int(sqlite3_stmt *, int);
SQLITE(int) sqlite3_is_interrupted(sqlite3 *);
SQLITE(sqlite3 *) sqlite3_context_db_handle(sqlite3_context *);
SQLITE(void) sqlite3_result_error_code(sqlite3_context *, int);

typedef void (*function)(sqlite3_context *, int, sqlite3_value **);

// The beginnings of SQLite's private structures in one release. With another release nothing is
// wrapped, and a test fails: compare them with sqlite3-binding.c, and then change RELEASE.
enum { RELEASE = 3055, P4_FUNCCTX = -14 };

typedef struct { // FuncDef
	short arguments;
	unsigned flags;
	void *data, *next;
	function call;
	void *finalize, *value;
	function original; // xInverse, which SQLite reads only for window functions
	const char *name;
} definition;

struct sqlite3_context {
	void *result;
	definition *function;
};

typedef struct { // VdbeOp
	unsigned char code;
	signed char p4type;
	unsigned short p5;
	int p1, p2, p3;
	sqlite3_context *context;
} instruction;

struct sqlite3_stmt { // Vdbe
	void *links[4];
	int counters[6];
	long long changes;
	int savepoint;
	long long totals[4];
	void *memory[4];
	instruction *program;
	int length;
};

enum { INTERRUPT = 9, TOOBIG = 18, ROW = 100 }; // of SQLite

// At each of these products of sizes, the worst call takes about a second.
static const long long max_compared = 1LL << 34; // with memcmp
static const long long max_merged = 1LL << 32;   // by the keys of objects
static const long long max_scanned = 1LL << 28;  // character by character

static long long size_of(sqlite3_value *v) {
	int type = sqlite3_value_type(v);
	return type == TYPE_TEXT || type == TYPE_BLOB ? sqlite3_value_bytes(v) : 1;
}

static void interruptible(sqlite3_context *c, int n, sqlite3_value **args) {
	if (sqlite3_is_interrupted(sqlite3_context_db_handle(c))) {
		sqlite3_result_error_code(c, INTERRUPT);
	} else {
		c->function->original(c, n, args);
	}
}

static void limited(sqlite3_context *c, int n, sqlite3_value **args, long long a, long long b, long long limit) {
	if (a * b <= limit) {
		interruptible(c, n, args);
		return;
	}
	char text[200];
	snprintf(text, sizeof text, "%s() would take too long: the product of its arguments' sizes, %lld * %lld, is over the limit of %lld: use shorter values",
		c->function->name, a, b, limit);
	sqlite3_result_error(c, text, -1);
	sqlite3_result_error_code(c, TOOBIG);
}

static void compares(sqlite3_context *c, int n, sqlite3_value **args) { limited(c, n, args, size_of(args[0]), size_of(args[1]), max_compared); }

static void merges(sqlite3_context *c, int n, sqlite3_value **args) {
	// Each key of the patch is sought among those of the target, and those that the patch has added.
	limited(c, n, args, size_of(args[0]) + size_of(args[1]), size_of(args[1]), max_merged);
}

static void scans(sqlite3_context *c, int n, sqlite3_value **args) { limited(c, n, args, size_of(args[0]), size_of(args[1]), max_scanned); }

// A JSON function may go through the whole document, with what it has added, for each path.
static void follows_paths(sqlite3_context *c, int n, sqlite3_value **args) {
	long long size = 0;
	for (int i = 0; i < n; i++) size += size_of(args[i]);
	limited(c, n, args, size, n, 4 * max_scanned);
}

static function wrapper_of(const definition *d) {
	static const struct { const char *name; function wrapper; } slow[] = {
		{"instr", compares}, {"replace", compares}, {"json_patch", merges}, {"jsonb_patch", merges},
		{"like", scans}, {"glob", scans}, {"trim", scans}, {"ltrim", scans}, {"rtrim", scans}, {"unhex", scans},
	};
	for (size_t i = 0; d->arguments >= 2 && i < sizeof slow / sizeof *slow; i++)
		if (!strcmp(d->name, slow[i].name)) return slow[i].wrapper;
	return d->arguments < 0 && !strncmp(d->name, "json", 4) ? follows_paths : interruptible;
}

// wrap finds a function in a statement that calls it. SQLite expands some, such as coalesce, in place.
static void wrap(sqlite3 *db, const unsigned char *name, int arguments) {
	static const char parameters[] = "?,?,?,?,?,?,?,?";
	char sql[100];
	sqlite3_stmt *s = 0;
	if (arguments < 0) arguments = 7; // any number; some names have other definitions for a few
	snprintf(sql, sizeof sql, "SELECT \"%s\"(%.*s)", name, arguments ? 2 * arguments - 1 : 0, parameters);
	sqlite3_prepare_v2(db, sql, -1, &s, 0);
	for (int i = 0; s && i < s->length; i++) {
		definition *d = s->program[i].p4type == P4_FUNCCTX ? s->program[i].context->function : 0;
		if (d && !d->original) {
			d->original = d->call;
			d->call = wrapper_of(d);
		}
	}
	sqlite3_finalize(s);
}

void native_limit_builtins(void) {
	if (sqlite3_libversion_number() / 1000 != RELEASE) return;
	sqlite3 *db = 0;
	sqlite3_stmt *all = 0;
	sqlite3_open(":memory:", &db);
	sqlite3_prepare_v2(db, "SELECT name, narg FROM pragma_function_list WHERE builtin AND type = 's'", -1, &all, 0);
	while (sqlite3_step(all) == ROW) wrap(db, sqlite3_column_text(all, 0), sqlite3_column_int(all, 1));
	sqlite3_finalize(all);
	sqlite3_close(db);
}
