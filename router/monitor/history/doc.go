// Package history records what happened in a fleet, as one router saw it: alarms, warnings, operator
// actions, changes of regions, nodes and apps, and the fleet's statistics. It keeps them for a
// week, in memory and in one file. Each router has its own history, with its own change numbers.
//
// It guarantees:
//
//   - Only Run waits for the disk. If the disk is full or hangs, the history continues in
//     memory, and the file is rewritten once the disk works again.
//   - The size is bounded. Each class of changes has a budget. When that is used up, the region
//     that uses the most of it loses its oldest change.
//   - A restart clears no alarm and repeats no action. Numbers keep rising, but may skip.
//   - A gap is always recorded: the router's start is a change, and so is an unreadable file.
//
// # What is recorded
//
// The values of [Change.What] are:
//
//	alarm      an alarm begins, changes its cause or severity, spreads to another place, or clears
//	warning    the same for a warning, and also if its title changes
//	action     an operator's command succeeded
//	router     the router starts, or could not read its file
//	region     a region stops being covered, or is covered again
//	node       the state of a node changes, or a host joins, leaves or expires
//	app, apps  an app appears in a region or leaves it; apps if ten or more do within a second
//	spill      the edges of a region begin or cease to send an app's traffic to other regions
//	canary     the changes of an app begin or cease to wait for a canary that does not answer
//
// An alarm that only follows from another one is not recorded. An alarm clears when the router finds it
// neither as a root cause nor as an effect. It stays open while its region or process does not answer,
// and for the first minute after a restart. A router records no new alarm in its first five seconds.
// It checks the fleet every 15 s, or more often while a client is watching, and can miss a shorter alarm.
//
// The router also records a [Point] and a sign of life every 30 s, and the requests of apps once a minute.
//
// # The history of an app
//
// An alarm or a warning that names apps is recorded once more for each of them, also if it follows from another
// alarm. These changes and the canary waits have [Change.App], and only a query for an app returns them.
// They have a budget of 2 MiB, in which each app pays for its own. The changes "health" and "deploy"
// are not recorded here: [Log.AppHistory] derives them from the answers of gateways.
//
// # Actions
//
// The process that carries out an action records it after it has succeeded, unless it can tell that
// nothing changed. The verbs, and the commands that cause them, are:
//
//	evict           worker evict, leave
//	drain, undrain  worker drain and undrain, region drain and undrain
//	add, remove     region add, region remove
//	set             region set
//	release         region release, canary release, withheld release
//	deny, discard   canary deny, withheld discard
//	reseed          region reseed
//	route           route accept, route remove
//	schema          any change of a region's schema through the API
//	destroy         machine destroy with an operator's certificate (not on a socket or over HTTP)
//	forget          edge forget, router forget, global forget, leave
//	token           token create; the text has the token's ID, never its secret
//	revoke          revoke, leave, token revoke, token create --replace
//	authority       authority add, use and remove
//
// A process logs each action, and keeps its last 256 in actions.json in its data directory. It offers
// them to routers for a day, so a router that was down learns of them later. An action's time comes
// from the process's clock. The same action on several processes within a minute is one change.
//
// The history is not an audit log. A router trusts each process, except that a region can report only
// actions in that region. An action is lost if its process is gone before a router has queried it, or
// runs a release that does not record actions.
//
// # Size
//
// The budgets are 4 MiB for alarm and region, 2 MiB for action, 4 MiB for app, apps and spill, 1 MiB each for
// node and warning, and 256 KiB for router. A region has at most 256 open alarms in the history, and as many
// warnings. The requests have room for 30,000 counts, each of one app, region and minute.
//
// # The file
//
// Every update is a record. The state in memory is the result of applying all records in order, and
// [File] has one record a line, so a restart only replays the file. The file stays below 32 MiB, plus
// one line for each open alarm and for each process that carried out an action that week. The router
// rewrites it at startup, once a day, and after 8 MiB of new lines, which briefly needs space for a
// second file.
//
// A router that is killed loses at most the changes that it was writing. If the file is damaged, the
// router keeps the lines that it can read, renames the file to history.jsonl.unreadable, and records that.
//
// This package is not a supported API: any release may change it.
package history
