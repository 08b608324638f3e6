// Package page tests the routers' page with a real browser, against a fleet of
// firebreak dev.
package page
