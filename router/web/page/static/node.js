// One node: its alarms, the facts that it reports of itself, and its machines.
import {appLink, bytes, count, delay, duration, expiry, facts, h, inOrder, machineLink, moment, name, number, nodeLink, plural, regionLink, span, state, table} from './dom.js';
import {get} from './api.js';
import {stateWord, traffic} from './app.js';
import {watchFleet} from './fleet.js';
import {alarmsAt} from './alarms.js';

const every = 3000;

export async function node(place) {
  const [region = '', at = ''] = place.places;
  const inRegion = !['global', 'router'].includes(region);
  let status = null, machines = null, failure = null;
  // The fleet's stream says whether the page is live. It also has the alarms of a node that is down.
  const again = watchFleet(place, () => {
    const alarms = alarmsAt(where => where === (inRegion ? `${region}/${at}` : at));
    if (failure) {
      place.show(`Node ${at}`, h('h1', {}, 'Node ', name(at)), alarms, h('p', {class: 'banner'}, name(failure.message)),
        h('p', {}, h('a', {href: './'}, 'The overview'), ' lists all known nodes.'));
    } else if (status) place.show(`Node ${at}`, inRegion ? regionNode(region, status, alarms, machines) : (region === 'global' ? globalNode : routerNode)(status, alarms));
  });
  while (!place.signal.aborted) {
    try {
      status = await get(`api/v1/nodes/${encodeURIComponent(region)}/${encodeURIComponent(at)}`, place.signal);
      if (inRegion) machines = await get(`api/v1/machines?region=${encodeURIComponent(region)}&worker=${encodeURIComponent(at)}`, place.signal).catch(() => machines);
      failure = null;
    } catch (err) {
      failure = err;
    }
    again();
    await new Promise(done => setTimeout(done, every));
    while (document.hidden && !place.signal.aborted) await new Promise(done => setTimeout(done, 500));
  }
}

// ownFacts lists what a process of any role reports of itself. A shortened report has no facts.
// Whether a figure is bad is for the alarms to say.
function ownFacts(s) {
  const {disk, certificate, gossip, crashes, started_unix_ms: started} = s.facts ?? {};
  const deaths = Object.entries(gossip?.deaths ?? {}).sort(([a], [b]) => inOrder(a, b));
  return [
    ['Version', s.version], ['Running since', Number(started) > 0 && moment(started)],
    ['Crashes in ten minutes', s.facts && (crashes ? count(crashes) : 'none')],
    ['Certificate expires', expiry(certificate?.not_after_unix_ms ?? s.certificate_ends_unix_ms)],
    ['Disk', disk?.write_error ? state('down', name(disk.write_error)) : disk && `${bytes(disk.free_bytes)} free, needs ${bytes(disk.needed_bytes)}`],
    ['Last fsync', disk && !disk.write_error && (Number(disk.fsync_ms) ? duration(Number(disk.fsync_ms)) : 'under 1 ms')],
    ['Data directory', disk && name(disk.path)],
    ['Reachable peers', gossip && count(gossip.heard)],
    ['Peers lost in ten minutes', deaths.length > 0 && name(deaths.map(([peer, n]) => `${peer} (${plural(n, 'time')})`).join(', '))],
  ];
}

function regionNode(region, s, alarms, machines) {
  const apart = Number(s.clock_apart_ms);
  return [
    h('h1', {}, regionLink(region), '/', name(s.node), ' ', s.fit ? state('up', 'ready') : state('down', 'not ready')),
    !s.fit && h('p', {class: 'banner'}, s.unfit_because),
    alarms,
    facts([
      ...ownFacts(s),
      ['Replication lag', s.gaps === '0' ? 'none' : state('doubt', plural(Number(s.gaps), 'change'))],
      ['Clock', apart ? state('doubt', `its peers’ clocks are ${span(Math.abs(apart))} ${apart > 0 ? 'ahead' : 'behind'}`) : 'in sync with its peers'],
      ['Database', bytes(s.database_bytes)],
      ['Propagation time', delay(Number(s.propagation_p50_ms), Number(s.propagation_p99_ms))],
      ['Rows', count(Number(s.rows))], ['Withheld records', s.withheld !== '0' && count(Number(s.withheld))],
      ['Gateway', s.gateway ? (s.reporter ? 'yes, and it reports for the region' : 'yes') : 'no'], ['gRPC', name(s.grpc)],
    ]),
    machines && h('section', {},
      h('h2', {}, machines.machines.length ? plural(machines.machines.length, 'machine') : 'No machines'),
      machines.machines.length > 0 && table(`Machines of ${s.node}`, ['Machine', 'App', 'State', 'Traffic'], machines.machines.slice(0, 500).map(m => ({key: m.id, cells: [machineLink(m.id), appLink(m.app), stateWord(m), traffic(m)]})))),
    h('section', {},
      h('h2', {}, 'Peers, as this node sees them'),
      table('Members', ['Node', 'State', number('Changes behind'), 'Connected', 'Address'], s.members.filter(m => m.state !== 'expired').sort((a, b) => inOrder(a.node, b.node)).map(m => ({key: m.node, cells: [
        nodeLink(region, m.node), state(m.state === 'alive' ? 'up' : m.state === 'dead' ? 'down' : 'doubt', m.state), count(Number(m.behind)), m.connected ? 'yes' : 'no', name(m.address)]})))),
  ];
}

function globalNode(s, alarms) {
  return [
    h('h1', {}, 'Global node ', name(s.node), ' ', s.serving ? state('up', 'serving') : state('down', 'not serving')),
    !s.serving && h('p', {class: 'banner'}, s.not_serving_because),
    alarms,
    facts(ownFacts(s)),
    h('h2', {}, 'Directory rows by region'),
    table('Directory rows by region', ['Region', number('Rows'), number('Changes behind'), number('Withheld')], s.lanes.map(l => ({key: l.region, cells: [l.region ? regionLink(l.region) : 'list of regions', count(Number(l.rows)), count(Number(l.gaps)), count(Number(l.withheld))]}))),
    h('h2', {}, 'Peers, as this node sees them'),
    table('Members', ['Node', 'State', 'Connected', 'Address'], s.members.map(m => ({key: m.node, cells: [nodeLink('', m.node, 'global'), state(m.state === 'alive' ? 'up' : 'down', m.state), m.connected ? 'yes' : 'no', name(m.address)]}))),
  ];
}

function routerNode(s, alarms) {
  return [
    h('h1', {}, 'Router ', name(s.node), ' ', s.ready ? state('up', 'ready') : state('down', 'not ready')),
    alarms,
    facts([
      ['Global node', s.global_node && nodeLink('', s.global_node, 'global')], ['Last contact with it', `${span(Number(s.directory_age_ms))} ago`], ['Directory entries (app and region)', count(Number(s.edges))],
      ['Watches', count(Number(s.watches))], ...ownFacts(s),
    ]),
  ];
}
