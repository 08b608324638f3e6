//go:build !cgo

package memory

func trimC() {}
