package sqlite

import "github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"

// Names that callers of this package use, and packages below it define.
type (
	Statement       = dbfile.Statement
	ParametersError = dbfile.ParametersError
	Reading         = dbfile.Reading
)

// ErrDamaged is one of the ends of a store: see [DB.Failed].
var ErrDamaged = dbfile.ErrDamaged

// MustEnd reports whether err is one after which a process has to end, and to be
// started again.
func MustEnd(err error) bool { return dbfile.MustEnd(err) }
