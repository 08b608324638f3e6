// Package oversized sends each listener the costliest bad requests that fit its limit of size. Every
// process must stay within the memory that docs/guides/sizing.md advises.
package oversized
