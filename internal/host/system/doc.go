// Package system groups the packages that each wrap one facility of the operating system.
//
//	account    looks up users and groups, also those of LDAP and systemd
//	boot       identifies the current boot of this host
//	firewall   asks the script that closes the ports of containers to strangers
//	machineid  distinguishes this host from another that runs a copy of its disk
//	mount      finds the file system of a path, and the disks behind it
//	journal    gives log lines a priority in systemd's journal
//	unitenv    reads the environment of a systemd service, and keeps its values out of messages
package system
