// Package sqlstate gives errors the codes by which PostgreSQL's clients tell them apart.
// Source: https://www.postgresql.org/docs/15/errcodes-appendix.html
package sqlstate

import "fmt"

// Code is an SQLSTATE.
type Code string

// The codes in use.
const (
	Warning             Code = "01000"
	ProtocolViolation   Code = "08P01"
	NotSupported        Code = "0A000"
	ManyRows            Code = "21000"
	BadData             Code = "22000"
	OutOfRange          Code = "22003"
	DivisionByZero      Code = "22012"
	BadEncoding         Code = "22021"
	BadSetting          Code = "22023"
	BadEscape           Code = "22025"
	BadText             Code = "22P02"
	BadBinary           Code = "22P03"
	ConstraintViolation Code = "23000"
	NotNullViolation    Code = "23502"
	UniqueViolation     Code = "23505"
	CheckViolation      Code = "23514"
	InTransaction       Code = "25001"
	ReadOnly            Code = "25006"
	NoTransaction       Code = "25P01"
	FailedTransaction   Code = "25P02"
	TransactionTimeout  Code = "25P04"
	UnknownStatement    Code = "26000"
	NotAuthorized       Code = "28000"
	WrongPassword       Code = "28P01"
	UnknownPortal       Code = "34000"
	UnknownSavepoint    Code = "3B001"
	UnknownDatabase     Code = "3D000"
	RolledBack          Code = "40000"
	ConcurrentChange    Code = "40001"
	InvalidStatement    Code = "42000"
	NotPermitted        Code = "42501"
	SyntaxError         Code = "42601"
	AmbiguousColumn     Code = "42702"
	UnknownColumn       Code = "42703"
	UnknownObject       Code = "42704"
	TypeMismatch        Code = "42804"
	UnknownFunction     Code = "42883"
	UnknownTable        Code = "42P01"
	DuplicatePortal     Code = "42P03"
	DuplicateStatement  Code = "42P05"
	OutOfResources      Code = "53000"
	TooManyConnections  Code = "53300"
	OverLimit           Code = "54000"
	WrongState          Code = "55000"
	Canceled            Code = "57014"
	ShuttingDown        Code = "57P01"
	NotReady            Code = "57P03"
	IdleTimeout         Code = "57P05"
	Partial             Code = "58000" // PostgreSQL's "system error", which is for causes outside of the server
	Internal            Code = "XX000"
)

// Error is an error as a client gets it.
type Error struct {
	Code    Code
	Message string
	Hint    string // the remedy; may be empty
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an error with this code.
func (c Code) Errorf(format string, args ...any) *Error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}

// WithHint returns a copy of e that names a remedy.
func (e *Error) WithHint(format string, args ...any) *Error {
	return &Error{Code: e.Code, Message: e.Message, Hint: fmt.Sprintf(format, args...)}
}

// In returns a copy of e that says where the error is.
func (e *Error) In(place string) *Error {
	return &Error{Code: e.Code, Message: place + ": " + e.Message, Hint: e.Hint}
}
