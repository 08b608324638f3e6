// Package file groups the packages that read or write one kind of file. The keys of each role's
// configuration are in internal/serve/config.
//
//	configfile  reads TOML strictly: an unknown key is an error
//	statefile   saves the state of a process atomically, so that it survives a restart
//	textfile    reads text as UTF-8, also from UTF-16
//	csvfile     reads CSV and similar tables, and detects their format
//	devfile     dev.json, which tells commands and tests where the nodes of `firebreak dev` are
package file
