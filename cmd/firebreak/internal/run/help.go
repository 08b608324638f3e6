package run

// longHelp is the text of `firebreak run --help`.
const longHelp = `Run a region node, a global node, a router, an edge or the worker daemon. On
SIGTERM or SIGINT, the process finishes its current requests and exits with 0.
It rereads its certificate and schema files periodically, and immediately on
SIGHUP. On SIGHUP, it also checks its configuration file. It logs the results,
and the changed keys that need a restart.

While the certificate, key, CA, token or control file is missing or invalid, the
process waits. Its log, systemd and /readyz say which file it waits for.

If the host loses the address that 'firebreak join' detected, the process detects
a new one, at its start or within seconds. It never moves from a private address
to a public one, and to another subnet only if it reaches the fleet from there.
It returns to the file's address if that comes back.

The worker daemon (--role worker) publishes what runs on this host to the local
region node. It has no certificate, and waits while the node is down. Stopping
it changes no machine.

With --join, the process first joins a fleet as 'firebreak join' does, and keeps
all files below --dir. Use this in a container. Give the token as an argument,
in $FIREBREAK_TOKEN, or with --join-file. Other users of the host can see a
token that is given as an argument. The log says "joined and ready", or which
port is blocked. After a reseed, the process restarts automatically. At a later
start with the same directory:

    - it needs neither a token nor a global node
    - if its certificate has expired or was revoked, it joins again with the
      token, if that is still valid, and keeps its data
    - it keeps its original name, even if the hostname has changed
    - if it has lost its detected IP address, or --address differs, it saves
      the new address and renews its certificate
    - it ignores a token that replaces another process of its region or role
    - it makes its keys private again if their group may write to them

--settings names a TOML file, such as one from a ConfigMap. At each start, its
keys replace those of the file that --join wrote; a key that you remove returns
to its old value. ${NAME} stands for an environment variable, and $${NAME} for
that text. Behind a load balancer or NodePort, set grpc.advertise = "HOST:PORT"
there; gossip stays on --address.

The key 'probes' opens a port without TLS or authentication. It serves /metrics,
/readyz, and two checks that pass even if all other processes are down:

    /livez     the process runs, though it may still be joining
    /startedz  it has joined, and opened its data and ports; the worker daemon
               has published its sources, or has tried for 30 seconds

A process that has joined does not start on a copy of its disk; with --join and
a token, the copy joins as a new host. A changed /etc/machine-id shows a copy,
except in Docker or Podman, or without systemd. $FIREBREAK_MACHINE_ID replaces
that file; an empty value turns the comparison off.

Exit code 78 means that a person must fix something first: the configuration is
invalid, the token is missing or rejected, the certificate or the data directory
belongs to another node, this host is a copy, or the worker already has another
daemon. After any other code, the supervisor should restart the process:

    70  an internal loop made no progress
    74  the disk did not confirm a write, or returned wrong data
    75  the region was restored from a backup (reseeded)
    2   the program crashed
    1   any other error`
