// Package dataloss is the table of losses. Each test sets up a fleet of real processes with init and
// join, destroys disks or hosts, and then does only what the program prints. It must end with all
// data that survived somewhere, and status must not be clean before that.
package dataloss
