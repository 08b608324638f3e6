// Package steer groups the procedures with which an operator changes which machines get traffic.
//
//	machineadmin  publishes lists of machines, and finds, drains or destroys a machine
//	workeradmin   drains or evicts a worker
//	edgeadmin     drains an edge
//	target        finds out whether a name means a machine, a region or a process
//	canaryadmin   lists the routers' holds, and denies or releases one
package steer
