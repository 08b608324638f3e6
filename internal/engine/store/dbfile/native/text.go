package native

/*
#include <stdbool.h>
#include "native.h"

int native_text(sqlite3_stmt *s);
void native_quoted_text(sqlite3_stmt *s, bool on);
*/
import "C"

// KeepText is the SQL function KeepText(value, column, numbers). It returns the value, or fails if that
// is a text which numeric affinity would turn into a number. Column is for the message. If the column
// is meant for numbers too, a text passes whose number is written in the same way.
const KeepText = "_fb_keep_text"

// SeparateText adds [KeepText] to the connection of s, and makes every word in double quotes a name.
// SQLite would read an unknown one as text. Definitions of tables and indexes keep that meaning.
func SeparateText(s Stmt) error {
	return errorOf(C.native_text(s.s))
}

// QuotedTextInCreate sets whether a new definition may have text in double quotes. SQLite prepares
// all statements again after that.
func QuotedTextInCreate(s Stmt, allowed bool) { C.native_quoted_text(s.s, C.bool(allowed)) }
