// Package strangers tests who reaches the ports of containers. Its hosts are network namespaces with the kernel's
// packet filter, the real node, worker daemon and edge, and a stand-in for Docker.
package strangers
