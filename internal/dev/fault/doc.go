// Package fault breaks and heals a [devfleet.World], real or simulated. It parses the faults that
// users name ([Command], [Script]), injects them ([Faults]), and measures how far each one spread
// ([Meter]). The file kinds.go has the table of all faults, and says how to add one.
//
// The subpackages are two of the mechanisms:
//
//	link    the network between nodes, with latency, loss and partitions
//	poison  a deliberate bug: nodes fail on the rows of one app
package fault
