// Package guide runs the shell blocks of docs/guides and docs/runbooks as they stand there: those
// for real hosts on hosts in network namespaces, those for the demo beside one.
package guide
