// The hash of a table's lookups. SQLite does not tell a virtual table which affinity a comparison
// has. So 1, 1.0 and ' 1' have one hash, and so have 'a' and 'A '.
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "table.h"

native_value native_value_of(sqlite3_value *from) {
	native_value v = {.type = sqlite3_value_type(from)};
	if (v.type == TYPE_INTEGER) {
		v.integer = sqlite3_value_int64(from);
	} else if (v.type == TYPE_REAL) {
		v.real = sqlite3_value_double(from);
	} else if (v.type != TYPE_NULL) {
		v.bytes = sqlite3_value_blob(from);
		v.size = v.bytes ? (unsigned)sqlite3_value_bytes(from) : 0;
	}
	return v;
}

// mix is FNV-1a without the bit in which upper and lower case differ.
static unsigned mix(unsigned hash, const unsigned char *p, unsigned n) {
	for (unsigned i = 0; i < n; i++) hash = (hash ^ (p[i] | 0x20)) * 16777619u;
	return hash ^ hash >> 15;
}

// A number keeps at least 15 digits when SQLite converts it to text, so only those count.
static unsigned mix_number(unsigned hash, double d) {
	char digits[32];
	if (fabs(d) >= 1e15 || d != trunc(d)) {
		int n = snprintf(digits, sizeof digits, "%.15g", d);
		if (strpbrk(digits, ".en")) return mix(hash, (unsigned char *)digits, (unsigned)n);
	}
	return (unsigned)(((unsigned long long)llround(d) + hash) * 0x9e3779b97f4a7c15ull >> 32);
}

static int is_space(unsigned char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

static int to_number(const unsigned char *p, unsigned n, int exponent, double *d) {
	for (unsigned i = 0; i < n; i++) {
		if ((p[i] < '0' || p[i] > '9') && !strchr(exponent ? "+-.eE" : "+-.", p[i])) return 0;
	}
	char *text = n ? strndup((const char *)p, n) : 0;
	char *end;
	if (!text) return 0;
	*d = strtod(text, &end);
	int whole = !*end;
	free(text);
	return whole;
}

// NOCASE and conversions to numbers both stop at a NUL.
static unsigned mix_text(unsigned hash, const unsigned char *p, unsigned n, int exponent) {
	double d;
	if (n) n = (unsigned)strnlen((const char *)p, n);
	while (n && is_space(p[n - 1])) n--;
	for (; n && is_space(*p); n--) p++;
	return to_number(p, n, exponent, &d) ? mix_number(hash, d) : mix(hash, p, n);
}

unsigned native_hash(unsigned hash, native_value v, int numeric) {
	switch (v.type) {
	case TYPE_INTEGER: return mix_number(hash, (double)v.integer);
	case TYPE_REAL: return mix_number(hash, v.real);
	case TYPE_TEXT: return mix_text(hash, v.bytes, v.size, numeric);
	case TYPE_BLOB: return mix(hash, v.bytes, v.size);
	}
	return ~hash;
}
