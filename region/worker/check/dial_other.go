//go:build !linux

package check

// dialToWrite has a cheaper form only on Linux.
var dialToWrite = dial
