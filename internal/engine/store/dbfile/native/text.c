#include <math.h>
#include <stdbool.h>
#include <string.h>

#include "native.h"

SQLITE(sqlite3 *) sqlite3_db_handle(sqlite3_stmt *);
SQLITE(int) sqlite3_db_config(sqlite3 *, int, ...);
SQLITE(int) sqlite3_value_type(sqlite3_value *);
SQLITE(int) sqlite3_value_numeric_type(sqlite3_value *);
SQLITE(double) sqlite3_value_double(sqlite3_value *);
SQLITE(const unsigned char *) sqlite3_value_text(sqlite3_value *);
SQLITE(sqlite3_value *) sqlite3_value_dup(const sqlite3_value *);
SQLITE(void) sqlite3_value_free(sqlite3_value *);
SQLITE(char *) sqlite3_snprintf(int, char *, const char *, ...);
SQLITE(void) sqlite3_result_value(sqlite3_context *, sqlite3_value *);
SQLITE(void) sqlite3_result_error(sqlite3_context *, const char *, int);
SQLITE(void) sqlite3_result_error_nomem(sqlite3_context *);
SQLITE(int) sqlite3_create_function_v2(sqlite3 *, const char *, int, int, void *, void (*)(sqlite3_context *, int, sqlite3_value **),
	void (*)(sqlite3_context *, int, sqlite3_value **), void (*)(sqlite3_context *), void (*)(void *));

enum { FLOAT = 2, TEXT = 3, UTF8 = 1, DIRECTONLY = 0x80000, DQS_DML = 1013, DQS_DDL = 1014 };

// reads_back reports whether a number, as a column stores it, is written as text again.
static int reads_back(sqlite3_value *number, const char *text) {
	double d = sqlite3_value_double(number);
	if (sqlite3_value_type(number) == FLOAT && d == trunc(d)) return 0; // the column stores 1.0 as 1
	const char *again = (const char *)sqlite3_value_text(number);
	return again && text && !strcmp(again, text);
}

// keep_text is described at KeepText in text.go.
static void keep_text(sqlite3_context *c, int n, sqlite3_value **args) {
	sqlite3_value *stored = sqlite3_value_dup(args[0]);
	if (!stored) return sqlite3_result_error_nomem(c);
	int changes = sqlite3_value_type(stored) == TEXT && sqlite3_value_numeric_type(stored) != TEXT;
	const char *text = changes ? (const char *)sqlite3_value_text(args[0]) : "";
	if (changes && !(sqlite3_value_double(args[2]) && reads_back(stored, text))) {
		char message[500];
		sqlite3_result_error(c, sqlite3_snprintf(sizeof message, message,
			"cannot store the text %.60Q in %.200s, because SQLite would turn it into a number: "
			"keep text in a column of type TEXT; if you mean the number, write CAST(%.60Q AS NUMERIC)",
			text, sqlite3_value_text(args[1]), text), -1);
	} else {
		sqlite3_result_value(c, args[0]);
	}
	sqlite3_value_free(stored);
}

int native_text(sqlite3_stmt *s) {
	sqlite3 *db = sqlite3_db_handle(s);
	int rc = sqlite3_db_config(db, DQS_DML, 0, (int *)0);
	return rc ? rc : sqlite3_create_function_v2(db, "_fb_keep_text", 3, UTF8 | DIRECTONLY, 0, keep_text, 0, 0, 0);
}

void native_quoted_text(sqlite3_stmt *s, bool on) { sqlite3_db_config(sqlite3_db_handle(s), DQS_DDL, (int)on, (int *)0); }
