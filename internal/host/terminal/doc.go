// Package terminal groups the packages that any command can use to write to a terminal.
//
//	printable  makes text from other processes safe to show
//	screen     shows full-screen output, and reads single key presses
package terminal
