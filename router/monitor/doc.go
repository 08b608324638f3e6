// Package monitor groups the parts of a router that observe the fleet for operators. Package
// internal/fleet/alarm decides which of their facts are alarms.
//
//	health    collects the roster of the fleet, and the facts that each process reports
//	history   records a week of alarms, operator actions and changes
//	overview  summarizes the fleet for the page, `firebreak top` and `firebreak status`
package monitor
