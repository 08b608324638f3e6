// The cursors of a table. SQLite builds no automatic index on a virtual table, so the table builds
// a hash index when it is searched by the same columns twice. Its memory comes from SQLite, and
// counts towards the limit of heap.c.
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "table.h"

#define COPY ((void (*)(void *))-1) // SQLITE_TRANSIENT
enum { READ_AHEAD = 1024 };         // bytes; joined tables are often in the same order

typedef struct {
	unsigned hash;
	unsigned next; // the next row of the bucket; the number of rows after the last one
	unsigned at;   // where the row begins in its chunk
} entry;

typedef struct lookup {
	struct lookup *next;
	int keys, columns[MAX_KEYS];
	unsigned numeric; // a bit for each key that may be compared as a number
	entry *entries;   // one for each row; null until the second search
	unsigned *buckets, bucket_count;
} lookup;

struct table {
	table_base base;
	const native_table *rows;
	lookup *lookups;
};

struct cursor {
	table *table; // set by SQLite
	unsigned row; // the number of rows at the end
	const native_chunk *chunk;
	unsigned at, end; // where the row begins and ends in the chunk

	const lookup *lookup; // null in a full scan
	unsigned hash;

	// The buffer has the bytes from..to of the chunk buffered.
	const native_chunk *buffered;
	unsigned from, to, capacity;
	unsigned char *buffer;

	native_value values[];
};

static void *zeroed(size_t size) {
	void *p = sqlite3_malloc64(size);
	return p ? memset(p, 0, size) : 0;
}

// fill makes the buffer hold the current chunk from the current row up to the byte to.
static int fill(cursor *c, unsigned to) {
	if (c->buffered == c->chunk && c->from <= c->at && to <= c->to) return 0;
	c->buffered = 0;
	c->from = c->at;
	c->to = to + READ_AHEAD < c->chunk->size ? to + READ_AHEAD : c->chunk->size;
	unsigned size = c->to - c->from;
	if (size > c->capacity) {
		sqlite3_free(c->buffer);
		c->buffer = sqlite3_malloc64(size);
		c->capacity = c->buffer ? size : 0;
		if (!c->buffer) return NOMEM;
	}
	for (unsigned done = 0; done < size;) {
		ssize_t n = pread(c->chunk->file, c->buffer + done, size - done, c->chunk->offset + c->from + done);
		if (n == 0 || (n < 0 && errno != EINTR)) return IOERR;
		if (n > 0) done += (unsigned)n;
	}
	c->buffered = c->chunk;
	return 0;
}

// decode reads a value of record.AppendValue, and returns what follows it. It returns null if the
// disk has damaged the value.
static const unsigned char *decode(const unsigned char *p, const unsigned char *end, native_value *v) {
	if (p == end || *p > TYPE_BLOB) return 0;
	v->type = *p ? *p : TYPE_NULL;
	p++;
	if (v->type == TYPE_NULL) return p;
	if (v->type == TYPE_INTEGER || v->type == TYPE_REAL) {
		unsigned long long bits = 0;
		if (end - p < 8) return 0;
		for (int i = 0; i < 8; i++) bits = bits << 8 | p[i];
		v->integer = (long long)bits;
		return p + 8;
	}
	v->size = 0;
	for (int shift = 0, more = 1; more; shift += 7) {
		if (p == end || shift > 21) return 0;
		v->size |= (unsigned)(*p & 0x7f) << shift;
		more = *p++ & 0x80;
	}
	v->bytes = p;
	return v->size <= end - p ? p + v->size : 0;
}

// read_row reads the row at c->at, which ends at the byte to or earlier.
static int read_row(cursor *c, unsigned to) {
	int width = c->table->rows->width;
	if (!width) return 0;
	int rc = c->chunk->data ? 0 : fill(c, to);
	if (rc) return rc;
	const unsigned char *start = c->chunk->data ? c->chunk->data + c->at : c->buffer + (c->at - c->from);
	const unsigned char *p = start;
	for (int i = 0; i < width && p; i++) p = decode(p, start + (to - c->at), &c->values[i]);
	if (!p) return IOERR;
	c->end = c->at + (unsigned)(p - start);
	return 0;
}

static native_value value_of_column(const cursor *c, int column) {
	int source = c->table->rows->sources[column];
	if (source >= 0) return c->values[source];
	return (native_value){.type = TYPE_TEXT, .size = (unsigned)strlen(c->chunk->label), .bytes = (const unsigned char *)c->chunk->label};
}

static int table_eof(cursor *c) { return c->row == c->table->rows->rows; }

// scan moves to the first row, or to the one after the current row.
static int scan(cursor *c, unsigned row) {
	c->row = row;
	if (table_eof(c)) return 0;
	c->at = c->end;
	if (row == 0 || row == c->chunk->first + c->chunk->rows) {
		c->chunk = row ? c->chunk + 1 : c->table->rows->chunks;
		c->at = 0;
	}
	return read_row(c, c->chunk->size);
}

static int compare_chunk(const void *key, const void *element) {
	unsigned row = *(const unsigned *)key;
	const native_chunk *chunk = element;
	return row < chunk->first ? -1 : row >= chunk->first + chunk->rows;
}

// search moves to the next row of a bucket that has the cursor's hash, beginning with row.
static int search(cursor *c, unsigned row) {
	const native_table *t = c->table->rows;
	const entry *entries = c->lookup->entries;
	while (row != t->rows && entries[row].hash != c->hash) row = entries[row].next;
	c->row = row;
	if (table_eof(c)) return 0;
	c->chunk = bsearch(&row, t->chunks, t->chunk_count, sizeof *t->chunks, compare_chunk);
	c->at = entries[row].at;
	return read_row(c, row + 1 < c->chunk->first + c->chunk->rows ? entries[row + 1].at : c->chunk->size);
}

static int build(cursor *c, lookup *l) {
	unsigned rows = c->table->rows->rows;
	int rc;
	l->bucket_count = rows / 2 | 1;
	entry *entries = sqlite3_malloc64(rows * sizeof(entry) + l->bucket_count * sizeof(unsigned));
	if (!entries) return NOMEM;
	for (rc = scan(c, 0); !rc && !table_eof(c); rc = scan(c, c->row + 1)) {
		entry *e = &entries[c->row];
		*e = (entry){.at = c->at};
		for (int i = 0; i < l->keys; i++) e->hash = native_hash(e->hash, value_of_column(c, l->columns[i]), l->numeric >> i & 1);
	}
	if (rc) {
		sqlite3_free(entries);
		return rc;
	}
	l->entries = entries;
	l->buckets = (unsigned *)(entries + rows);
	for (unsigned i = 0; i < l->bucket_count; i++) l->buckets[i] = rows;
	for (unsigned row = rows; row-- > 0;) {
		unsigned *bucket = &l->buckets[entries[row].hash % l->bucket_count];
		entries[row].next = *bucket;
		*bucket = row;
	}
	return 0;
}

static int table_filter(cursor *c, int number, const char *text, int keys, sqlite3_value **args) {
	lookup wanted = {.next = c->table->lookups, .keys = keys};
	c->lookup = 0;
	c->hash = 0;
	if (!keys || !c->table->rows->rows) return scan(c, 0);
	for (int i = 0; i < keys; i++) {
		char *op;
		native_value v = native_value_of(args[i]);
		wanted.columns[i] = (int)strtol(text, &op, 10);
		if (*op == '=' && v.type == TYPE_NULL) return scan(c, c->table->rows->rows);
		unsigned numeric = v.type == TYPE_INTEGER || v.type == TYPE_REAL || c->table->rows->numeric[wanted.columns[i]];
		wanted.numeric |= numeric << i;
		c->hash = native_hash(c->hash, v, (int)numeric);
		text = op + 1;
	}
	lookup *l = c->table->lookups;
	while (l && (l->keys != keys || l->numeric != wanted.numeric || memcmp(l->columns, wanted.columns, sizeof wanted.columns))) l = l->next;
	if (!l) {
		l = sqlite3_malloc64(sizeof *l);
		if (!l) return NOMEM;
		*l = wanted;
		c->table->lookups = l;
		return scan(c, 0);
	}
	int rc = l->entries ? 0 : build(c, l);
	if (rc) return rc;
	c->lookup = l;
	return search(c, l->buckets[c->hash % l->bucket_count]);
}

static int table_next(cursor *c) { return c->lookup ? search(c, c->lookup->entries[c->row].next) : scan(c, c->row + 1); }

static int table_column(cursor *c, sqlite3_context *result, int column) {
	if (c->table->rows->sources[column] == NATIVE_ABSENT) {
		sqlite3_result_error(result, "internal error: the statement reads a column that was not fetched", -1);
		return FAILED;
	}
	native_value v = value_of_column(c, column);
	switch (v.type) {
	case TYPE_INTEGER: sqlite3_result_int64(result, v.integer); break;
	case TYPE_REAL: sqlite3_result_double(result, v.real); break;
	case TYPE_TEXT: sqlite3_result_text(result, v.bytes, (int)v.size, COPY); break;
	case TYPE_BLOB: sqlite3_result_blob(result, v.bytes, (int)v.size, COPY); break;
	}
	return 0;
}

static int table_rowid(cursor *c, long long *out) {
	*out = c->row + 1LL;
	return 0;
}

static int table_open(table *t, cursor **out) {
	*out = zeroed(sizeof **out + t->rows->width * sizeof(native_value));
	return *out ? 0 : NOMEM;
}

static int table_close(cursor *c) {
	sqlite3_free(c->buffer);
	sqlite3_free(c);
	return 0;
}

static int table_plan(table *t, plan *p) { return t->rows->describes ? native_describe_scan(t->rows, p) : native_plan_lookup(t->rows, p); }

static int table_connect(sqlite3 *db, void *rows, int n, const char *const *args, table **out, char **error) {
	int rc = sqlite3_declare_vtab(db, ((native_table *)rows)->declaration);
	if (rc) return rc;
	*out = zeroed(sizeof **out);
	if (!*out) return NOMEM;
	(*out)->rows = rows;
	return 0;
}

static int table_disconnect(table *t) {
	for (lookup *l = t->lookups, *next; l; l = next) {
		next = l->next;
		sqlite3_free(l->entries);
		sqlite3_free(l);
	}
	sqlite3_free(t);
	return 0;
}

static const module methods = {
	.connect = table_connect, .best_index = table_plan, .disconnect = table_disconnect, .open = table_open, .close = table_close,
	.filter = table_filter, .next = table_next, .eof = table_eof, .column = table_column, .rowid = table_rowid,
};

int native_add_table(sqlite3_stmt *s, native_table *t) { return sqlite3_create_module(sqlite3_db_handle(s), t->name, &methods, t); }
