// A read-only virtual table over rows that Go has encoded, in memory or in a file.
#include "vtab.h"

// native_chunk is a run of whole rows.
typedef struct native_chunk {
	const unsigned char *data; // null if the chunk is in the file
	int file;
	long long offset;
	unsigned size;
	unsigned first, rows; // the number of its first row in the table, from 0, and how many it has
	const char *label;
} native_chunk;

enum { NATIVE_LABEL = -1, NATIVE_ABSENT = -2 };

typedef struct native_table {
	const char *name, *declaration;
	int number;       // identifies the table in a scan's description
	int describes;    // the table only describes its scans, and has no rows
	int *sources;     // for each column: its position in a row, or one of the two constants above
	_Bool *numeric;   // for each column: whether its affinity is numeric
	int width;        // values in each row
	native_chunk *chunks;
	unsigned chunk_count, rows;
} native_table;

// native_add_table gives the connection of s a table, which must outlive the connection.
int native_add_table(sqlite3_stmt *s, native_table *t);

// MAX_KEYS limits the constraints that a plan uses. sqlite3_vtab_in knows no more.
enum { MAX_KEYS = 32 };

// native_describe_scan makes the text of a plan a description of the rows and columns that it needs.
int native_describe_scan(const native_table *t, plan *p);

// native_plan_lookup makes the text of a plan a list of columns by which to look rows up: each
// column's number, followed by = for an equality, or by ~ for IS.
int native_plan_lookup(const native_table *t, plan *p);

typedef struct native_value {
	int type;
	unsigned size; // of a text or blob
	union {
		long long integer;
		double real;
		const unsigned char *bytes;
	};
} native_value;

native_value native_value_of(sqlite3_value *v);

// native_hash adds v to a hash. Values that are equal under any affinity and built-in collation
// have the same hash. Only if numeric is set does that include a text with an exponent: many
// hexadecimal ids, such as 12e999, would all be infinity.
unsigned native_hash(unsigned hash, native_value v, int numeric);
