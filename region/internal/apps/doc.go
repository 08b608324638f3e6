// Package apps groups the parts of a region node that watch each app as a whole, for operators.
//
//	outage    raises an alarm for an app that has machines, none of which gets traffic
//	recorder  keeps a week of each app's health and deploys on a gateway
package apps
