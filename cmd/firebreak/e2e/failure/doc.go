// Package failure groups the end-to-end tests that break Firebreak's own processes, disks or network,
// and check what the fleet reports and how it recovers.
//
//	process    nodes that are killed and restarted
//	incidents  whether firebreak status names the faults that the test caused
//	dataloss   recovery from destroyed disks and hosts, by the steps that the program prints
//	moving     hosts whose addresses change
package failure
