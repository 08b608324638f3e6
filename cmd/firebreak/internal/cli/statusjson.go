package cli

const statusJSON = `
headline | the first line of the table output
nodes | processes, as described below
attention | alarms, as described below
warnings | the warnings, and then advice on the settings of edges or region nodes, which is printed as notices:
  edges, nodes, text |
  kind, cause | see docs/reference/alarms.md; absent for advice
  region, apps, since_unix_ms | of a spill, a shortage or failed requests; at most 50 apps
notices | apps that edges expose without a route:
  edges, text |
  apps, count | the first 20 by name, and the number of all
requests | request counts, as described below; absent if the last minute had no request
versions | one object for each version that runs:
  version, processes |
runway | the first certificate expiry among the processes that answer and renew automatically; absent if there are none:
  ends_unix_ms, process |
  global_down | true if no global node answers
`

const processJSON = `
A process:
role, region, name, address, state, version, alarms |
protocol | the newest protocol version that the process speaks
answers, error | whether the process answers; if not, the error
ready, because | whether the process is ready; if not, the reason
certificate_ends_unix_ms | when its certificate expires
joined | true if the process joined with a token
switches | the kill switches that its control file sets:
  freeze_egress, deny_node |
  source | path of the control file
  error | why the last change of that file was not applied

Region nodes and global nodes add:
boot, bits | a counter that rises with each start of the node, and a random number; together they identify this start
members | the nodes of its cluster:
  node, state, connected, address, state_age_ms, version, protocol |
  behind | number of changesets that the member has and this node is missing
  gateway | the member's gRPC address, if it is a gateway
rows |
withheld | number of records that the node has received but cannot apply
gaps | number of changesets that the node is missing
checkpoints | present if the node makes checkpoints:
  to | where they are stored
  complete_unix_ms | time up to which all writes are saved; 0 before the first checkpoint
  restored_unix_ms | when a restore test last passed; 0 if never
  survives | the largest loss that the checkpoints survive: "nothing", "disk" or "host"

Region nodes add:
machines, gateway, propagation_p50_ms, propagation_p99_ms |
generation | changes when the region is restored from a backup
draining | the region's workers that are being drained
locality | the value in the node's configuration
own_machines | number of machines on the node's own worker
reporter | true if the node reports the region's apps to the global nodes
root | a hash that is equal on nodes that have received the same data

Global nodes add:
lanes | the node's directory data, one object for each region:
  region, root, rows, gaps, withheld |
regions | the same list as routers have (below)

Routers add:
global_node | the global node that the router gets the directory from
directory_age_ms, watches |
from_last_good | true if the router started from its saved directory, and no global node has confirmed it since
edges | number of (app, region) pairs in the directory, not of edge processes
regions | one object for each region:
  region, locality, apps, gateways, coverage |

Edges add:
home | the edge's home region; absent if it reports none
map_age_ms | how long the edge's proxy has been using outdated routes
closed_paths | one object for each region whose apps it cannot reach:
  region, app, worker, address | the machine that it tried last
  refused | true if the connection was refused; false if nothing answered
  host_answers | true if another port of that host is open, so only this machine is at fault; else absent
  cause | clear-text or home-address if the edge itself refuses the address; else absent
`
