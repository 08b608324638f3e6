package devcmd

// The help texts are the only reference for the JSON keys of these commands. A test checks that
// they name every key.

const devHelp = `Run a complete fleet on this machine: regions, global nodes, routers and edges
on loopback ports, with real databases and certificates from a temporary CA.
Simulated workers start and stop machines, and the edges send them requests.
App checkout has the route checkout.localhost. The worker guest is free for your
own machines. --trace turns both off, and --traffic off starts no app.

Other commands, such as 'firebreak status', find the dev fleet automatically. If
you set --data, give them the same directory with --dev DIR or $FIREBREAK_DEV.

Self-check:
  With --exit-after or --trace-until, dev stops the traffic and waits for the
  fleet to settle. Then it checks that:

    - all nodes of each region have the same rows
    - the directory, routers and edges show what the workers published last
    - no fault affected another region

  It exits with 0, or lists the differences and exits with 1.

Faults:
  'firebreak dev ctl' injects faults. To repeat a run, list them in a --script
  file, each with its time since the fleet became ready. The clock pauses while
  a command runs, so this partition lasts 7 seconds even on a slow machine:

    5s  partition region iad
    12s heal

  'dev ctl bad-deploy region iad' runs app checkout on every worker. In iad it
  passes its checks, but answers 500. 'dev ctl heal' rolls iad back to a working
  version. Both commands then count failed requests at one built-in edge of each
  region, and at a Go catalog without a home. Each gets 900 requests, or as many
  as it answers in 5 seconds. Until the heal, dev keeps requesting the app, even
  with --requests off, and 'firebreak status' warns of the failures.

  The built-in edges have a deliberate bug. 'dev ctl poison-edge region iad'
  publishes a machine that hangs every edge that receives it; add "crash" to
  crash them instead. A new row leaves its region only after an edge there has
  survived it, so only the edges of iad are lost. With --no-canary all are.
  'dev ctl heal' withdraws the machine and restarts the lost edges with an empty
  catalog. Nothing restarts them before that. The proxy of --edge does not have
  the bug. If it survives the row, the router sends the machine to all edges.

Latency:
  --latency wan puts the regions 10 to 80 ms apart, one way. --latency FILE
  reads lines of REGION REGION DELAY [LOSS], such as "iad nrt 80ms 1%". A line
  applies to both directions, * matches any region, and the first matching line
  wins.

Traces:
  --trace replays your own fleet from a CSV file with one row per machine:

    id,app,create,delete
    i-1,web,,
    i-2,web,5,60

  Times are in seconds. A machine without a creation time runs from the start,
  and one without a deletion time runs until the end. Use --trace-columns for
  other column names, and --traffic off to replay nothing but the trace.

Files:
  The data directory is --data DIR, else $FIREBREAK_DEV, else
  $XDG_STATE_HOME/firebreak/dev. Each run empties it, unless you pass --resume.

  dev.json             addresses, database and certificate of every node
  REGION/NODE/node.db  a node's database; 'sqlite3 -readonly' can read it live
  */*/log              each node's log
  */*/config.toml      each node's configuration, with --processes
  ca/operator/         a certificate with all permissions

JSON output:
  dev.json has fleet, operator: {cert, key, ca}, and nodes: [{role, region,
  name, pid, db, gossip, grpc, http, postgres, admin, socket, cert, key, ca}].

  --report FILE writes one object after the self-check, even if the check fails:

  ok              true if every check passed
  checks          [{name, ok, detail}]; detail says what matched or differed
  apps            by app: expected number of machines
  regions         by region: nodes, expected machines, and root (a hash of the
                  data; empty if the nodes differ)
  propagation_ms  {p50, p99, max, count, unseen}: time from a commit until it is
                  visible at every node (region), every global node (global), a
                  watch (router) and an edge (catalog). unseen counts writes
                  that took over 20 s; the times include each as 20 s. They are
                  null without traffic
  edges           request counts (below), in total and under regions
  faults          one object for each injected fault (below)
  bytes           sent between nodes: push for changes, sync for comparisons
  lost_s          seconds during which the host was too busy to run dev
  duration_s      seconds since the start
  trace_time      seconds of the trace that were replayed; null without one
  cpu_s, rss_bytes, goroutines  totals over all processes
  seed, version, versions       the random seed, this binary's version, and the
                                nodes by version

  Request counts:

  requests         requests sent; an app gets requests only if one of its
                   machines has run for at least 2 s
  errors           requests that no machine answered
  lost_edge        errors at an edge that had hung or crashed
  excused          unanswered requests while the host was too busy to run dev
  retries          attempts on further machines
  wrong_machine    answers from a machine other than the chosen one
  stopped_machine  attempts on a machine that had stopped over 2 s earlier

  Each fault is measured from its start until it has been healed and another
  fault begins, or the run ends. Its object has these keys:

  fault, began_s, healed_s  the command, and when it began and was healed
  scope              what the fault may affect: names of regions, or the words
                     globals, routers and edges
  touched            regions that were affected
  ok, detail         ok is false if a region outside every scope was affected
  rows_written       rows of the faulted workers, summed over all nodes
  nodes_touched      nodes that applied those rows or exited
  nodes_withholding  nodes that withheld a record
  edges_lost         edges that had hung or crashed when the fault was healed
  regions            by region: rows changed and bytes sent, and the counts that
                     mark it as affected: unasked_rows (written by no worker
                     daemon), unexplained_bytes (bytes beyond those expected for
                     the changed rows and the elapsed time), restarts,
                     apply_errors, withheld, request_errors

  A failed request counts against a region only if the app had a machine there
  before the fault. request_errors do not count during poison-edge, because a
  lost edge fails requests to every region.`

const compareHelp = `Run the same nodes, traffic and fault twice: first as separate regions, then as
one flat cluster. Print the effects of the fault side by side. The fault hits
the first region after a quarter of --duration.

With bad-deploy, an app runs on every worker, and answers 500 in the first
region. Two proxies in the last region request it through the Go catalog: one
has a home, and one has none. A flat cluster is a single home.

With poison-edge, the flat cluster also runs without canaries. The bad machine
hangs the edges that receive it; with --fault 'poison-edge crash' they crash.

JSON output:
  The object has fault, regions, workers (per region), seed, duration_s and
  version. It also has one object for each run: two_levels (separate regions)
  and flat. Both have these keys:

  nodes                          region nodes
  nodes_touched                  nodes that applied rows of the faulted workers
                                 or exited
  rows_written                   those rows, summed over all nodes
  nodes_withholding              nodes that withheld a record
  bytes                          bytes sent between region nodes
  restarts                       restarts of region nodes
  edges, edges_lost              all edges, and those that hung or crashed
  canaries                       true if the router used canaries
  requests, requests_failed      requests through the edges, and failed ones
  requests_failed_at_lost_edges  failures at edges that had hung or crashed
  tries_of_stopped_machines      attempts on a machine that had stopped over
                                 2 s earlier
  deploy                         with bad-deploy: requests (at each proxy),
                                 failed_with_home and failed_without_home`

const upgradeHelp = `Start a dev fleet with an older Firebreak binary. Upgrade its processes to this
binary one at a time. Meanwhile machines change, edges serve requests, and every
region node and router receives writes or queries, except while it restarts.

The exit code is 0 if no request failed or went to a wrong machine, no answer
was more than 15 seconds out of date, no row was lost, and no deleted row came
back. Otherwise it is 1.

JSON output:
  The object has ok and checks: [{name, ok, detail}]. It also has the object up,
  which describes the upgrade with these keys:

  from, to           the two versions
  restarts           number of processes restarted
  duration_s         time to restart all of them
  longest_restart_s  from the stop signal until the process is ready
  requests           requests through the edges: sent, failed, wrong_machine,
                     and excused (unanswered while the host was too busy to run
                     dev). An app gets requests only if one of its machines has
                     run for at least 5 s
  answers            writes and queries at region nodes and routers: calls,
                     failed, partial (not marked complete), and oldest_s (age of
                     the oldest acknowledged write missing from an answer)
  rows               live (should exist), lost (live but missing), deleted, and
                     returned (deleted but visible). A wrong row counts once per
                     node
  unknown_messages   messages of an unknown type, received by nodes that run
                     the "from" version`
