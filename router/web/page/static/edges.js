// Edges: a few on the overview, and all of them in a view of their own.
import {count, edgeLink, expiry, h, inOrder, name, plural, regionLink, span, state, table} from './dom.js';
import {fleet, placeLink, watchFleet} from './fleet.js';
import {alarmsAt} from './alarms.js';

const onOverview = 5;
const atOnce = 100; // rows of the view, until all are asked for

const alive = e => e.state === 'alive';
const unknown = () => h('span', {class: 'quiet'}, 'unknown');

// closedRegions leaves out a closed port that is one machine's fault.
const closedRegions = e => [...new Set((e.closed_paths ?? []).filter(p => !p.host_answers).map(p => p.region))];

// rank puts the edges that need attention first.
const rank = e => !alive(e) ? 0 : e.reason || !e.ready || closedRegions(e).length > 0 ? 1 : e.map_age_ms > 0 ? 2 : 3;
const sorted = list => [...list].sort((a, b) => rank(a) - rank(b) || inOrder(a.name, b.name));

const closedPaths = e => closedRegions(e).length > 0 && `cannot reach the apps in ${closedRegions(e).join(', ')}`;

function stateOf(e) {
  if (e.state === 'joining') return state('doubt', 'joining');
  if (!alive(e)) return state('down', e.state_age_ms > 0 ? `not seen for ${span(e.state_age_ms)}` : 'not seen');
  return rank(e) === 1 ? state('doubt', name(e.reason || e.ready && closedPaths(e) || 'not ready')) : state('up', 'up');
}

function mapOf(e) {
  if (!alive(e)) return unknown();
  return e.map_age_ms > 0 ? state('doubt', `${span(e.map_age_ms)} old`) : e.ready ? 'current' : 'none yet';
}

const heads = ['Edge', 'State', 'Routes', 'Router', 'Version'];
const cells = e => [edgeLink(e.name), stateOf(e), mapOf(e), e.router && [!alive(e) && 'was ', placeLink(e.router)], e.version ? name(e.version) : unknown()];

const tally = () => h('span', {class: 'quiet'}, `${count(fleet.edges.filter(alive).length)} of ${count(fleet.edges.length)} up`);

// byValue counts the edges that are up, by the value of a field.
function byValue(key) {
  const counts = new Map();
  for (const e of fleet.edges) if (alive(e) && e[key]) counts.set(e[key], (counts.get(e[key]) ?? 0) + 1);
  return [...counts].sort((a, b) => b[1] - a[1]).slice(0, 4).map(([value, n]) => `${value} (${count(n)})`).join(', ') || 'none';
}

const spread = () => ['Routers: ', name(byValue('router')), '. Versions: ', name(byValue('version')), '.'];

// someEdges is the section of the overview.
export function someEdges() {
  const all = sorted(fleet.edges);
  return h('section', {'aria-labelledby': 'edges', 'data-key': 'edges'},
    h('h2', {id: 'edges'}, 'Edges ', all.length > 0 && tally()),
    all.length === 0 ? h('p', {class: 'quiet'}, 'No edge is connected to a router.')
      : table('Some edges', heads, all.slice(0, onOverview).map(e => ({key: e.name, cells: cells(e)})), {class: 'scroll edges'}),
    all.length > onOverview && h('p', {class: 'quiet'}, h('a', {href: 'edges'}, `All ${count(all.length)} edges`), '. ', spread()));
}

// edges lists those whose name, router or version contains a text.
export function edges(place) {
  let text = new URLSearchParams(location.search).get('name') ?? '', most = atOnce;
  const again = watchFleet(place, () => {
    const found = sorted(fleet.edges.filter(e => [e.name, e.router, e.version].some(value => value.includes(text))));
    const names = new Set(found.map(e => e.name));
    place.show('Edges',
      h('h1', {}, 'Edges ', tally()),
      h('div', {class: 'row'},
        h('input', {type: 'search', value: text, 'aria-label': 'Name, router or version', placeholder: 'Name, router or version', oninput: e => { text = e.target.value.trim(); again(); }}),
        h('p', {class: 'quiet'}, spread())),
      alarmsAt(where => names.has(where)),
      found.length === 0 ? h('p', {}, text ? 'No edge matches.' : 'No edge is connected to a router.')
        : table('Edges', [...heads, 'Home', 'Certificate expires', 'Lifetime'], found.slice(0, most).map(e => ({key: e.name,
          cells: [...cells(e), e.home ? regionLink(e.home) : 'none', expiry(e.certificate_ends_unix_ms), e.short_lived ? 'short-lived' : 'permanent']})), {class: 'scroll edges'}),
      found.length > most && h('p', {}, h('button', {type: 'button', onclick: () => { most = Infinity; again(); }}, `Show ${plural(found.length - most, 'more edge')}`)));
  });
}
