// Package ops groups the procedures behind the operator's commands. Code belongs here if a command
// needs more than one request, for example because it asks several processes, retries or changes
// files. Flags and help belong in cmd/firebreak.
//
//	setup    sets up this host: init, join, its proxy and its sources
//	access   decides who may join or use the fleet: tokens, revocations, the certificate authority
//	inspect  shows the fleet and changes nothing: status, explain, top
//	steer    changes what gets traffic: machines, workers, the canaries' holds
//	deploy   replaces the containers of a Compose project, on one worker or on many
//	data     queries, imports, backs up and restores rows, and changes schemas
//	manual   tells users where the pages of the manual are
package ops
