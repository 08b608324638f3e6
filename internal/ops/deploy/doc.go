// Package deploy groups the procedures behind `firebreak deploy`.
//
//	hostdeploy   replaces the containers of Compose services on this worker, and goes back if they are bad
//	fleetdeploy  runs that on a list of hosts, by ssh
//	compose      reads and changes a Compose project through the docker command
//	connection   finds out whether a container still works on requests
package deploy
