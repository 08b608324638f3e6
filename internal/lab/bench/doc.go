// Package bench measures Firebreak against its targets. The benches themselves are in the
// directories below.
//
//	make bench                                           # all but the large ones, within 10 minutes
//	make bench PROGRAM=/usr/bin/firebreak ONLY=path      # another program, such as a packaged one
//	go run ./cmd/lab bench -list                         # what each bench does
//	go run ./cmd/lab bench -only region,apply            # some of them
//	go run ./cmd/lab bench -only formation -scale 0.1    # a large one, at a tenth of its size
//	go run ./cmd/lab bench -only region -incumbent PATH  # compared with a Corrosion binary
//
// # Method
//
// No figure is the best of several tries, and no slow period is left out, because a pause of
// Firebreak looks like a pause of the machine. So keep the machine otherwise idle. A missed target
// does not change the exit code. There are three kinds of figures:
//
//   - A count of rows, bytes or allocations does not depend on the machine. CPU time is averaged
//     over the whole measurement ([Run.Count]).
//   - A ratio compares the CPU time of two ways to do the same work. They take turns in short
//     blocks, and the result is the median with its 95 % interval ([Run.Compare]).
//   - A percentile covers all samples after the warm-up. Each counts from when its operation was
//     due ([Run.Latency]).
//
// CPU time is for the whole process, or for all nodes. Rows are machines of about 190 bytes, and
// every write changes its row. Fleets run on this machine with one process per node. The benches
// spread and bytes run in the seeded simulator. They, apply, commit and all Go clients use the code
// of this source tree, whatever [Config.Program] is.
//
// The benches proxy and edge use the installed proxies (make deps) with the example
// configurations. They run without canaries: their edges have no home, so one would get each
// new row first, and the others only after it has survived the row for a second.
//
// # What limits performance
//
//   - An update: a bare Go process that wakes for a packet and commits one row needs half the CPU
//     of a node (at 100/s). With 16 nodes at 50/s, Go's scheduler and monitor thread take 26 %,
//     SQLite 26 %, the rest of the merge 13 %, reading and decoding the packet 13 %, and the
//     writer's HTTP and push 12 %. No function of ours takes 1 % by itself.
//   - A commit writes the row and its log entry: two pages where plain SQLite writes one, and a
//     third for the metadata of a shared row. A local write also reads the old row.
//   - A new node spends half of its CPU time in SQLite. The 250,000 owned rows of the bench join
//     cost about as much as their changesets would.
//   - Replication latency: on two cores, 15 receivers take turns, so the median one finishes
//     after about 8 × 0.4 ms ÷ 2.
//   - A router adds a second gRPC call. Its own code takes about a tenth of its time; the rest is
//     gRPC, TLS, the kernel and Go's runtime.
//   - An idle node wakes five times a second for memberlist. Its probes are 2.5 packets a second,
//     with 157 bytes a second of headers. Fewer probes would detect a dead node later.
//   - One change in a large app: a catalog copies the app's list, and collects the old one.
//
// # Limits of the large benches
//
// These were measured on two cores, and most remain because both cores are saturated.
//
//   - Forming a region: each pair of nodes makes a TLS handshake. With 96 nodes, TLS takes 18 %,
//     QUIC 22 %, Go's scheduler and monitor thread 25 %, and garbage collection and stacks 10 %.
//     128 nodes need 117 s of CPU to form, and 0.7 of a core when idle. 256 nodes have four
//     times the pairs, and were not all connected after eight minutes.
//   - One node among 255 peers: each peer syncs from it when it starts. Each request lists all
//     nodes, and each answer reads all positions from the database. So this cost grows with the
//     square of the peers. It is 10 to 20 % of the start's one second of CPU time.
//   - 96,000 watched (app, region) pairs: each has its own coverage and marks.
//   - A new edge for 240,000 machines: the gateway looks up each row in SQLite, and each health row
//     too. At the edge, garbage collection takes a
//     quarter, and decoding and building the lists an eighth each.
//   - A million watched pairs: the router's heap is 1.1 GB when idle and up to 2.1 GB while it
//     loads. Garbage collection then takes half its time, so load time grows faster than linearly.
//   - An edge's memory: 250,000 machines need 80 MB of heap, of which 45 MB are the Endpoint
//     values that a catalog returns to its callers.
//   - 1,000 proxies: 10,000 deliveries a second take 0.4 to 0.55 of a core at the router, and 0.8
//     to 1.0 at the proxies. The bench runs all proxies in one process, whose garbage collection
//     slows them for 0.2 s every 2 s. The p99 has been up to 245 ms.
//   - Update rate: each update goes to every peer. At 400 a second, 30 nodes take 1.9 cores.
package bench
