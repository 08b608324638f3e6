// A limit of the memory that SQLite allocates on one thread. SQLite's own limit is for the whole
// process, so one statement would make all others fail.
#include <stdlib.h>
#include <string.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "vtab.h"

// https://www.sqlite.org/c3ref/mem_methods.html
typedef struct {
	void *(*allocate)(int);
	void (*release)(void *);
	void *(*resize)(void *, int);
	int (*size)(void *);
	void *rest[4];
} allocator;

SQLITE(int) sqlite3_config(int, ...);
SQLITE(int) sqlite3_create_function(sqlite3 *, const char *, int, int, void *, void (*)(sqlite3_context *, int, sqlite3_value **), void *, void *);
SQLITE(void) sqlite3_result_error_nomem(sqlite3_context *);
SQLITE(void) sqlite3_result_error_toobig(sqlite3_context *);
SQLITE(sqlite3 *) sqlite3_context_db_handle(sqlite3_context *);
SQLITE(int) sqlite3_limit(sqlite3 *, int, int);
SQLITE(void) sqlite3_progress_handler(sqlite3 *, int, int (*)(void *), void *);

enum { LIMIT_LENGTH = 0, UTF8 = 1, DETERMINISTIC = 0x800, INNOCUOUS = 0x200000, SET_ALLOCATOR = 4, GET_ALLOCATOR = 5 }; // of SQLite
enum { LARGE = 8 << 20 }; // bytes that are worth returning to the system

static allocator plain;

static __thread struct {
	long long limit; // zero means none
	long long used;
	int large, over;
} heap;

static int fits(long long more) {
	if (heap.used + more > heap.limit) {
		heap.over = 1;
		return 0;
	}
	if (heap.used + more > LARGE && !heap.large) {
		heap.large = 1;
#ifdef __GLIBC__
		// By default glibc raises both thresholds when it frees a large block. Each of its arenas then
		// keeps up to 64 MiB of free memory.
		mallopt(M_MMAP_THRESHOLD, 1 << 20);
		mallopt(M_TRIM_THRESHOLD, 1 << 20);
#endif
	}
	return 1;
}

static void *allocate(int n) {
	if (!heap.limit) return plain.allocate(n);
	void *p = fits(n) ? plain.allocate(n) : 0;
	if (p) heap.used += plain.size(p);
	return p;
}

static void release(void *p) {
	if (heap.limit) heap.used -= plain.size(p);
	plain.release(p);
}

static void *resize(void *old, int n) {
	if (!heap.limit) return plain.resize(old, n);
	int before = plain.size(old);
	void *p = fits(n - before) ? plain.resize(old, n) : 0;
	if (p) heap.used += plain.size(p) - before;
	return p;
}

// The allocator can be replaced only before the first use of SQLite.
__attribute__((constructor)) static void replace_allocator(void) {
	if (!sqlite3_config || sqlite3_config(GET_ALLOCATOR, &plain)) return;
	allocator limited = plain;
	limited.allocate = allocate;
	limited.release = release;
	limited.resize = resize;
	sqlite3_config(SET_ALLOCATOR, &limited);
}

void native_limit_heap(long long limit) {
	heap.limit = limit;
	heap.used = 0;
	heap.large = 0;
	heap.over = 0;
}

int native_unlimit_heap(void) {
	heap.limit = 0;
#ifdef __GLIBC__
	if (heap.large) malloc_trim(0);
#endif
	return heap.over;
}

static void zeroblob(sqlite3_context *c, int n, sqlite3_value **args) {
	long long size = sqlite3_value_int64(args[0]);
	if (size < 0) size = 0;
	if (size > sqlite3_limit(sqlite3_context_db_handle(c), LIMIT_LENGTH, -1)) {
		sqlite3_result_error_toobig(c);
		return;
	}
	void *p = sqlite3_malloc64(size + 1ULL);
	if (p) {
		sqlite3_result_blob(c, memset(p, 0, (size_t)size), (int)size, sqlite3_free);
	} else {
		sqlite3_result_error_nomem(c);
	}
}

static int is_over(void *unused) { return heap.limit && heap.over; }

int native_obey_heap_limit(sqlite3_stmt *s) {
	sqlite3_progress_handler(sqlite3_db_handle(s), 1000, is_over, 0);
	return sqlite3_create_function(sqlite3_db_handle(s), "zeroblob", 1, UTF8 | DETERMINISTIC | INNOCUOUS, 0, zeroblob, 0, 0);
}
