// Package upgrade tests this program together with the real program of the previous release,
// which make previous builds from the repository's history.
package upgrade
