// Package files is the source that reads a directory of service files. Each file NAME.toml
// describes one machine, and the shortest one is "port = 8080". These are all keys:
//
//	id = "web-1"           # default: NAME
//	app = "web"            # default: NAME
//	address = "10.0.0.7"   # default: the host's
//	port = 8080            # of the service "http"
//	protocol = "http"      # of that service; default: tcp
//	route = "example.com"  # HOST[/PATH][=SERVICE], or a list of them
//	image = "web:1.4"
//	weight = 5
//	tags = ["blue"]
//	home_only = true       # only proxies of this region use it
//	last_resort = false    # no traffic while it fails, even if its app has no healthy machine
//	state = "stopping"     # or "asleep"; default: "running"
//	enable = true          # false withdraws the machine
//
//	[[service]]            # more ports
//	name = "admin"
//	port = 9090
//	protocol = "http"
//
//	[metadata]
//	team = "shop"
//
//	[check]                # or, above the first table: check = "http:/healthz"
//	kind = "http"          # default: command if there is a command, http if there is a key of HTTP, else tcp
//	path = "/healthz"
//	host = "shop.example.com"
//	status = "200-299,301" # or 200, or [200, 204]; default: "200-399"
//	header = {X-Forwarded-Proto = "https"}
//	service = "admin"
//	# command = "pg_isready -p $MACHINE_PORT"
//	interval = "5s"
//	timeout = "2s"
//	passes = 1
//	failures = 2
//
// The removal of a file ends its machine. A file that cannot be read leaves it as it is. A machine
// without an address, or with one of this host's, also ends with the boot, until its file is read again.
//
// A bad route raises an alarm, and the machine is published without it. So does an unknown key.
// Only a key that resembles address or enable is an error, because the machine would get the host's
// address instead, or be published by mistake.
//
// The keys address, check, home_only, last_resort, state, tags and weight are errors in a [metadata]
// table, because they were probably meant for the top of the file. An inline table may have them:
// metadata = {weight = 3}. For the same reason, a header with the name of a key needs a capital letter.
// The metadata key firebreak is reserved.
//
// A file with a command must be writable only by its owner. That owner must be root, the daemon's
// user, or the owner of the directory.
//
// # Which files are read
//
//   - *.toml is read, in any letter case. It may be a symbolic link.
//   - *.toml.txt, *.toml.rtf, *.tml, *.json, *.yaml, *.yml, *.hcl, *.conf and *.ini are not read.
//     They raise an alarm, because they were probably meant as service files.
//   - Names that start with a dot, all other names, and subdirectories are ignored.
//
// A file may have 64 KiB, and the directory 20,000 entries. Files may be UTF-8 or UTF-16, with or
// without a byte order mark, and with any line endings.
//
// # Changes
//
//   - A saved or renamed file is read once its writer has closed it, or 10 s after the last write.
//   - The machine of a removed file ends after 250 ms, because many editors save by removing a file
//     and creating it again.
//   - If the directory, a link to it, or the target of a link is replaced, it is read immediately.
//     Kubernetes updates volumes this way.
//   - If a file is empty or invalid, or two files have the same id, the machine stays as it was. If
//     the directory is missing or unreadable, all machines stay. Each case raises an alarm.
//
// The source remembers which id a file had only while it runs. If it starts while a file is too
// broken to show its id, the machine with that id ends.
//
// Changes are detected with inotify. Changes that inotify cannot see, such as another host's writes
// on NFS, are found within 30 s. On systems other than Linux, the directory is read every second.
//
// This package is not a supported API: any release may change it.
package files
