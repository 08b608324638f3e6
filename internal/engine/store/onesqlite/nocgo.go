//go:build !cgo

package onesqlite

// SQLite is written in C. Without a C compiler Go leaves its driver out, and
// every package that uses it would fail with type errors. They all import this
// one, so this is the only error.
var _ = a_C_compiler_is_needed__install_gcc_and_set_CGO_ENABLED_to_1
