// A region: its own view, and the tiles that show nodes.
import {count, coverageWords, delay, duration, expiry, facts, h, name, number, nodeLink, nodePath, plural, rate, regionLink, span, state, table} from './dom.js';
import {fleet, watchFleet} from './fleet.js';
import {alarmsAt} from './alarms.js';

const mostNamed = 12; // more tiles than this are small, and have no text
const mostReasons = 5;

// why says why a node is not green; empty if it is.
const why = n => n.state === 'joining' ? 'joining' : n.reason && `${n.reason}${n.state !== 'alive' && n.state_age_ms ? `, for ${span(n.state_age_ms)}` : ''}`;

// unknown reports that nothing is known of a node, because its whole region is silent.
const unknown = n => n.role === 'region' && fleet.regions.get(n.region)?.answers === false;

function colour(n) {
  if (unknown(n)) return 'off';
  if (n.state === 'alive') return why(n) ? 'doubt' : 'up';
  return ['draining', 'suspected', 'restarting', 'joining'].includes(n.state) ? 'doubt' : 'down';
}

function tile(n, named) {
  const kind = colour(n) === 'doubt' && n.state === 'alive' ? 'warn' : colour(n);
  const text = `${n.name}: ${why(n) || 'up'}`;
  return h('li', {'data-key': n.name}, h('a', {class: `tile ${kind}`, href: nodePath(n.region, n.name, n.role), title: text, 'aria-label': text}, named && name(n.name)));
}

// tiles shows nodes, and beneath them the reason of each colour.
export function tiles(list) {
  const odd = list.filter(n => why(n) && !unknown(n));
  return [
    h('ul', {class: list.length > mostNamed ? 'tiles many' : 'tiles'}, list.map(n => tile(n, list.length <= mostNamed))),
    odd.length > 0 && h('ul', {class: 'reasons'}, odd.slice(0, mostReasons).map(n => h('li', {'data-key': n.name}, nodeLink(n.region, n.name, n.role), ': ', name(why(n)))),
      odd.length > mostReasons && h('li', {}, `and ${odd.length - mostReasons} more`)),
  ];
}

// condition returns the colour and the words of a region's state. A region can answer and
// still not be covered, such as with too few nodes to confirm its reports.
function condition(r) {
  if (!r.answers) return ['down', coverageWords[fleet.head.coverage[r.region]?.state === 'refused' ? 'refused' : 'unreachable']];
  if (!r.covered) return ['down', 'answers, but may be stale'];
  if (r.nodes_down > 0) return ['doubt', `answers, ${plural(r.nodes_down, 'node')} down`];
  return ['up', r.draining ? 'drained' : 'answers'];
}

const tiers = {
  region: ['Region', 'from the worker’s commit until a gateway sends the change'],
  router: ['Router', 'until this router sends it to an edge, after the canary'],
  edge: ['Edge', 'until the edge confirms that it has applied the change'],
  total: ['Total', ''],
};

// transit shows how long changes of a region take to the edges of this router.
function transit(r) {
  const title = 'Propagation from a worker to an edge';
  return h('section', {}, h('h2', {}, title), r.transit.length === 0
    ? h('p', {class: 'quiet'}, 'No edge of this router has confirmed a change from this region in the last 30 minutes.')
    : [table(title, ['Tier', number('p50'), number('p99'), 'Measured'], r.transit.map(t => ({key: t.tier, cells: [tiers[t.tier][0], duration(t.p50_ms), duration(t.p99_ms), tiers[t.tier][1]]}))),
      h('p', {class: 'quiet'}, `Based on the latest ${plural(r.transit[0].samples, 'sample')}. A change that waits at this router for over 30 s gives no sample. The region and router times compare the clocks of two hosts, so clock skew affects them.`)]);
}

// region lists the nodes of one region.
export function region(place) {
  const at = place.places[0] ?? '';
  watchFleet(place, () => {
    const r = fleet.regions.get(at), list = fleet.nodes.get(at) ?? [];
    if (!r) {
      place.show('No such region', h('h1', {}, 'There is no region ', name(at)),
        h('p', {}, 'Known regions: ', [...fleet.regions.keys()].map((n, i) => [i > 0 && ', ', regionLink(n)]), '.'));
      return;
    }
    const plot = fleet.picture.regions.find(p => p.region === at);
    const detail = fleet.head.coverage[at]?.detail;
    place.show(`Region ${at}`,
      h('h1', {}, 'Region ', name(at), ' ', state(...condition(r))),
      alarmsAt(where => where === `region ${at}` || where.startsWith(`${at}/`), plot?.causes.map(c => c.id))
        || detail && h('p', {class: 'banner'}, detail),
      plot?.closed_to ? h('p', {class: 'banner'}, 'These ', h('a', {href: 'edges'}, 'edges'), ' cannot reach the apps of this region: ', name(plot.closed_to), '.') : null,
      facts([
        ['Machines', count(r.machines)], ['Apps', count(r.apps)], ['Locality', name(r.locality)],
        ['Updates', `${rate(r.updates_per_second)} per second`], ['Propagation time', delay(r.propagation_p50_ms, r.propagation_p99_ms)],
        ['Reported by gateway', r.gateway && nodeLink(at, r.gateway)], ['App withdrawals held by the brake', r.held], ['Withheld records', r.withheld], ['Machines that run twice', r.contested],
        ['Expired hosts', r.nodes_expired > 0 && h('a', {href: `hosts?expired=true&name=${encodeURIComponent(at)}`}, count(r.nodes_expired))],
      ]),
      transit(r),
      h('section', {}, h('h2', {}, 'Nodes'),
        table(`Nodes of ${at}`, ['Node', 'State', number('Changes behind'), number('Alarms'), 'Gateway', 'Version', 'Certificate expires'], list.map(n => ({key: n.name, cells: [
          nodeLink(at, n.name), state(colour(n), why(n) || 'up'), count(n.behind), n.alarms, n.gateway ? 'yes' : 'no', n.version, expiry(n.certificate_ends_unix_ms)],
        })))));
  });
}
