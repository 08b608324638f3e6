// Package fault groups the mechanisms that inject faults into a development fleet. Package devfleet
// defines the faults that users can name, and its file kinds.go says how to add one.
//
//	link    the network between nodes, with latency, loss and partitions
//	poison  a deliberate bug: nodes fail on the rows of one app
package fault
