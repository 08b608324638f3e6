// SQLite's interface for virtual tables, as far as it is used here: https://www.sqlite.org/vtab.html
#include "native.h"

typedef struct {
	const void *module;
	int references;
	char *error;
} table_base;

// Each module defines these two. A table begins with a table_base, and a cursor with a pointer to
// its table.
typedef struct table table;
typedef struct cursor cursor;

typedef struct {
	int constraints;
	struct { int column; unsigned char op, usable; int offset; } *constraint;
	int orders;
	struct { int column; unsigned char descending; } *order;
	struct { int argument; unsigned char omit; } *usage;
	int number;
	char *text;
	int free_text, ordered;
	double cost;
	long long rows;
	int flags;
	unsigned long long columns_used;
} plan;

typedef struct {
	int version;
	void *create;
	int (*connect)(sqlite3 *, void *, int, const char *const *, table **, char **);
	int (*best_index)(table *, plan *);
	int (*disconnect)(table *);
	void *destroy;
	int (*open)(table *, cursor **);
	int (*close)(cursor *);
	int (*filter)(cursor *, int, const char *, int, sqlite3_value **);
	int (*next)(cursor *);
	int (*eof)(cursor *);
	int (*column)(cursor *, sqlite3_context *, int);
	int (*rowid)(cursor *, long long *);
	void *unused[12];
} module;

typedef struct sqlite3_str sqlite3_str;

SQLITE(sqlite3 *) sqlite3_db_handle(sqlite3_stmt *);
SQLITE(int) sqlite3_create_module(sqlite3 *, const char *, const module *, void *);
SQLITE(int) sqlite3_declare_vtab(sqlite3 *, const char *);
SQLITE(int) sqlite3_vtab_rhs_value(plan *, int, sqlite3_value **);
SQLITE(int) sqlite3_vtab_in(plan *, int, int);
SQLITE(const char *) sqlite3_vtab_collation(plan *, int);
SQLITE(int) sqlite3_value_type(sqlite3_value *);
SQLITE(long long) sqlite3_value_int64(sqlite3_value *);
SQLITE(double) sqlite3_value_double(sqlite3_value *);
SQLITE(const void *) sqlite3_value_blob(sqlite3_value *);
SQLITE(int) sqlite3_value_bytes(sqlite3_value *);
SQLITE(void) sqlite3_result_int64(sqlite3_context *, long long);
SQLITE(void) sqlite3_result_double(sqlite3_context *, double);
SQLITE(void) sqlite3_result_text(sqlite3_context *, const void *, int, void (*)(void *));
SQLITE(void) sqlite3_result_blob(sqlite3_context *, const void *, int, void (*)(void *));
SQLITE(void) sqlite3_result_error(sqlite3_context *, const char *, int);
SQLITE(void *) sqlite3_malloc64(unsigned long long);
SQLITE(void) sqlite3_free(void *);
SQLITE(sqlite3_str *) sqlite3_str_new(sqlite3 *);
SQLITE(void) sqlite3_str_appendf(sqlite3_str *, const char *, ...);
SQLITE(char *) sqlite3_str_finish(sqlite3_str *);

enum { FAILED = 1, NOMEM = 7, IOERR = 10, CONSTRAINT = 19 };            // results
enum { EQUALS = 2, IS_NOT_NULL = 70, IS_NULL = 71, IS = 72 };           // operators
enum { TYPE_INTEGER = 1, TYPE_REAL, TYPE_TEXT, TYPE_BLOB, TYPE_NULL };  // package record differs only in NULL
