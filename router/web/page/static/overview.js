// The overview: what is hurt and what goes on, then the last hour, and each region as a
// plot of its nodes, with a gap to the next.
import {appLink, count, coverageWords, day, delay, facts, h, inOrder, millis, moment, name, number, nodeLink, nodePath, placeLink, plural, rate, regionLink, span, state, table} from './dom.js';
import {follow, get} from './api.js';
import {chart} from './chart.js';

// What is known of the fleet. It outlives a view.
const fleet = {head: null, regions: new Map(), nodes: new Map(), alarms: [], history: []};

function take(line) {
  if (line.fleet) {
    fleet.head = line.fleet;
    for (const region of fleet.regions.keys()) if (!(region in line.fleet.coverage)) fleet.regions.delete(region), fleet.nodes.delete(region);
  } else if (line.region) fleet.regions.set(line.region.region, line.region);
  else if (line.nodes) fleet.nodes.set(line.nodes.region, line.nodes.nodes);
  else if (line.alarms) fleet.alarms = line.alarms;
}

const nodes = () => [...fleet.nodes.values()].flat();
const sum = (list, key) => list.reduce((n, one) => n + Math.max(0, one[key]), 0);

// look follows the fleet and draws after each round of news, which ends with the
// alarms or, if nothing else changed, is the head alone. What it returns draws again.
function look(place, draw) {
  let waiting = 0;
  const again = () => {
    cancelAnimationFrame(waiting);
    waiting = requestAnimationFrame(() => {
      if (place.signal.aborted || !fleet.head) return;
      draw();
    });
  };
  follow('api/v1/fleet/watch', place.signal, () => {}, line => {
    take(line);
    place.heard();
    again();
  }, (err, over) => over ? place.fail(err) : place.lost(err));
  return again;
}

export function overview(place) {
  let changes = [], apps = []; // the newest first
  const again = look(place, () => {
    const regions = [...fleet.regions.values()].sort((a, b) => a.covered - b.covered || inOrder(a.region, b.region));
    const up = sum(regions, 'nodes_up'), all = up + sum(regions, 'nodes_suspected') + sum(regions, 'nodes_down');
    place.show('', troubles(regions), figures(regions),
      h('section', {'aria-labelledby': 'regions'},
        h('h2', {id: 'regions'}, 'Regions ', h('span', {class: 'quiet'}, `${count(up)} of ${plural(all, 'node')} up`)),
        h('div', {class: 'plots'}, regions.map(plot))),
      h('div', {class: 'two'}, center(), h('div', {}, recent('What changed', changes), recent('Apps that came or left', apps))));
  });
  follow('api/v1/changes/watch', place.signal, () => { changes = []; apps = []; }, ({change}) => {
    const list = change.what === 'app' ? apps : changes;
    list.unshift(change);
    list.length = Math.min(list.length, 100);
    again();
  }, () => {});
  const remember = () => get('api/v1/history', place.signal).then(a => { fleet.history = a.points; again(); }, () => {});
  const timer = setInterval(remember, 30e3);
  place.signal.addEventListener('abort', () => clearInterval(timer));
  remember();
}

// troubles says what is hurt, the heaviest first and in large type, or that all is well.
function troubles(regions) {
  const [first, ...others] = fleet.alarms;
  if (!first) return h('div', {class: 'verdict', role: 'status'},
    h('h1', {}, regions.length === 1 ? 'The region answers.' : `All ${count(regions.length)} regions answer.`, ' Nothing needs attention.'));
  const open = regions.some(r => !r.covered) || !fleet.head.complete;
  return [
    h('section', {class: open ? 'verdict bad' : 'verdict warn', role: 'status', 'data-key': 'first'}, trouble(first, 'h1')),
    others.length > 0 && h('section', {class: 'alarms', 'aria-labelledby': 'alarms', 'data-key': 'others'},
      h('h2', {id: 'alarms'}, `${plural(others.length, 'more thing needs', 'more things need')} attention`),
      h('ul', {}, others.map(a => h('li', {'data-key': a.where.join() + a.what.replace(/\d/g, '')}, trouble(a, 'h3'))))),
  ];
}

// trouble is one of them: its first sentence, where and for how long, what else there is
// to say, and at the end what would destroy something.
function trouble(a, heading) {
  const danger = a.danger ?? '', text = a.what.slice(0, a.what.length - danger.length).trim();
  const at = text.search(/[.:;] /) + 1, first = at ? text.slice(0, at) : text;
  return [
    h(heading, {}, name(first[0].toUpperCase() + first.slice(1).replace(/[:;]$/, '.'))),
    h('p', {class: 'where'}, a.where.slice(0, 3).map((w, i) => [i > 0 && ', ', placeLink(w, nodes())]), a.where.length > 3 && ` and ${a.where.length - 3} more`,
      a.age_ms > 0 && ` for ${span(a.age_ms)}`),
    at > 0 && h('p', {}, withCommands(text.slice(at + 1), a.commands)),
    danger && h('p', {class: 'danger'}, name(danger)),
  ];
}

// withCommands has a button to copy each command that anybody may run as it stands.
function withCommands(text, commands) {
  const found = commands.map(c => [text.indexOf(c), c]).filter(([at]) => at >= 0).sort(([a], [b]) => a - b);
  const out = [];
  let from = 0;
  for (const [at, command] of found) {
    if (at < from) continue;
    out.push(name(text.slice(from, at)), h('code', {}, command), ' ', h('button', {class: 'copy', type: 'button', 'aria-label': `Copy ${command}`, onclick: e => {
      navigator.clipboard?.writeText(command);
      e.target.textContent = 'Copied';
    }}, 'Copy'));
    from = at + command.length;
  }
  return [...out, name(text.slice(from))];
}

function figures(regions) {
  const said = regions.filter(r => r.covered), updates = said.filter(r => r.updates_per_second >= 0);
  const now = {at_unix_ms: fleet.head.at_unix_ms, machines: sum(said, 'machines'), updates_per_second: updates.length ? sum(updates, 'updates_per_second') : -1,
    propagation_p99_ms: Math.max(-1, ...said.map(r => r.propagation_p99_ms))};
  const line = key => [...fleet.history.filter(p => p.at_unix_ms < now.at_unix_ms), now].map(p => ({at: p.at_unix_ms, value: p[key]}));
  return h('section', {class: 'figures', 'aria-label': 'The last hour'},
    chart('Machines of regions that answer', '', line('machines'), count),
    chart('Updates', 'per second', line('updates_per_second'), rate),
    chart('Until other nodes show a change', 'ms, p99 of 30 minutes', line('propagation_p99_ms'), millis));
}

const kinds = {alive: 'up', draining: 'doubt', suspected: 'doubt', restarting: 'doubt', stopped: 'off', dead: 'down', unreachable: 'off'};

// why says why a node is not green; empty if it is.
const why = n => n.reason && `${n.reason}${n.state !== 'alive' && n.state_age_ms ? ` for ${span(n.state_age_ms)}` : ''}`;

const colour = n => n.state === 'alive' && why(n) ? 'doubt' : kinds[n.state] ?? 'down';

// tile is one node. Many of them are small, and tell their name when asked.
function tile(n, few) {
  const kind = colour(n) === 'doubt' && n.state === 'alive' ? 'warn' : colour(n);
  const text = `${n.name}: ${why(n) || 'up'}`;
  return h('li', {'data-key': n.name}, h('a', {class: `tile ${kind}`, href: nodePath(n.region, n.name, n.role), title: text, 'aria-label': text}, few && name(n.name)));
}

// tiles shows nodes, and beside them the reason of each colour.
function tiles(list) {
  const odd = list.filter(n => why(n) && (n.state !== 'unreachable' || n.role !== 'region')), most = 5;
  return [
    h('ul', {class: list.length > 12 ? 'tiles many' : 'tiles'}, list.map(n => tile(n, list.length <= 12))),
    odd.length > 0 && h('ul', {class: 'reasons'}, odd.slice(0, most).map(n => h('li', {'data-key': n.name}, nodeLink(n.region, n.name, n.role), ': ', name(why(n)))),
      odd.length > most && h('li', {}, `and ${odd.length - most} more`)),
  ];
}

function plot(r) {
  const c = fleet.head.coverage[r.region];
  return h('article', {class: r.covered ? 'plot' : 'plot open', 'data-key': r.region, 'aria-label': `Region ${r.region}`},
    h('header', {},
      h('h3', {}, regionLink(r.region)),
      r.covered ? state('up', r.draining ? 'is being emptied' : 'answers') : state('down', coverageWords[c?.state] ?? 'does not answer')),
    tiles(fleet.nodes.get(r.region) ?? []),
    h('p', {class: 'quiet'},
      r.gateway ? [plural(r.machines, 'machine'), ' of ', plural(r.apps, 'app')] : `${plural(r.apps, 'app')}; it has not answered since this router’s start`,
      !r.covered && r.gateway && ', when it was last heard'),
    h('p', {class: 'quiet'}, r.covered ? `${rate(r.updates_per_second)} updates/s${r.propagation_p50_ms < 0 ? '' : ` · seen in ${delay(r.propagation_p50_ms, r.propagation_p99_ms)}`}` : c?.detail),
    r.covered && r.transit.length > 0 && h('p', {class: 'quiet'}, `At the edges in ${fine(r.transit.at(-1).p50_ms)} ms, p99 ${fine(r.transit.at(-1).p99_ms)} ms`));
}

const fine = ms => ms < 99.95 ? ms.toFixed(1) : count(ms);

const tiers = {
  region: ['Region', 'from the worker’s commit until a gateway sends the change'],
  router: ['Router', 'until this router sends it to an edge, after the canary'],
  edge: ['Edge', 'until the edge confirms that it routes by it'],
  total: ['Total', ''],
};

// transit shows how long changes of a region take to the edges of this router.
function transit(r) {
  const title = 'From a worker to an edge';
  return [h('h2', {}, title), r.transit.length === 0
    ? h('p', {class: 'quiet'}, 'No edge of this router has confirmed a change of this region in the last 30 minutes.')
    : [table(title, ['Tier', number('p50, ms'), number('p99, ms'), 'Time'], r.transit.map(t => ({key: t.tier, cells: [tiers[t.tier][0], fine(t.p50_ms), fine(t.p99_ms), tiers[t.tier][1]]}))),
      h('p', {class: 'quiet'}, `Of the latest ${plural(r.transit[0].samples, 'sample')}. The times of region and router compare the clocks of two hosts.`)]];
}

// center is what lies between the regions.
function center() {
  const all = fleet.nodes.get('') ?? [], r = fleet.head.router;
  return h('section', {'aria-labelledby': 'center'},
    h('h2', {id: 'center'}, 'Between the regions'),
    h('div', {class: 'plot'},
      h('h3', {}, 'Global nodes'), tiles(all.filter(n => n.role === 'global')),
      h('h3', {}, 'Routers'), tiles(all.filter(n => n.role === 'router')),
      h('p', {class: 'quiet'}, r.directory_age_ms < 0 ? 'No global node has answered it since its start.' : `Its list of apps and regions is ${span(r.directory_age_ms)} old.`, ` This router has ${plural(r.watches, 'watch', 'watches')}.`)));
}

const subjects = {app: c => ['App ', appLink(c.name), ' ', c.text, ' ', regionLink(c.region)], region: c => ['Region ', regionLink(c.region), ' ', c.text],
  node: c => [nodeLink(c.region, c.name, c.name.replace(/-.*/, '')), ' ', c.text], alarm: c => [c.name && [placeLink(c.name, nodes()), ': '], name(c.text)],
  apps: c => h('details', {}, h('summary', {}, name(c.text)), c.apps.map((a, i) => [i > 0 && ', ', appLink(a)]))};

function recent(title, changes) {
  const id = title.split(' ')[0].toLowerCase();
  return h('section', {'aria-labelledby': id},
    h('h2', {id}, title),
    changes.length === 0 ? h('p', {class: 'quiet'}, 'Nothing since this router’s start.')
      : h('ol', {class: 'changes', tabindex: 0, 'aria-labelledby': id}, changes.slice(0, 50).map(c => h('li', {'data-key': c.number, class: c.good ? '' : 'bad'},
        moment(c.at_unix_ms), h('span', {}, subjects[c.what]?.(c) ?? c.text)))));
}

// region lists the nodes of one region.
export function region(place) {
  const at = place.places[0] ?? '';
  look(place, () => {
    const r = fleet.regions.get(at), list = fleet.nodes.get(at) ?? [];
    if (!r) {
      place.show('No such region', h('h1', {}, 'There is no region ', name(at)),
        h('p', {}, 'The router knows ', [...fleet.regions.keys()].map((n, i) => [i > 0 && ', ', regionLink(n)]), '.'));
      return;
    }
    const c = fleet.head.coverage[at];
    place.show(`Region ${at}`,
      h('h1', {}, 'Region ', name(at), ' ', r.covered ? state('up', 'answers') : state('down', coverageWords[c.state] ?? c.state)),
      c.detail && h('p', {class: 'notice'}, c.detail),
      facts([
        ['Machines', count(r.machines)], ['Apps', count(r.apps)], ['Locality', name(r.locality)],
        ['Updates', `${rate(r.updates_per_second)} per second`], ['A change is seen in', delay(r.propagation_p50_ms, r.propagation_p99_ms)],
        ['Told by', r.gateway && nodeLink(at, r.gateway)], ['Apps that went, kept by the brake', r.held], ['Records received and not shown', r.withheld], ['Machines that run twice', r.contested],
      ]),
      transit(r),
      h('h2', {}, 'Nodes'),
      table(`Nodes of ${at}`, ['Node', 'State', number('Lacks'), number('Alarms'), 'Gateway', 'Version', 'Certificate until'], list.map(n => ({key: n.name, cells: [
        nodeLink(at, n.name), state(colour(n), why(n) || 'up'), count(n.behind), n.alarms,
        n.gateway ? 'yes' : 'no', n.version, n.certificate_ends_unix_ms ? day(n.certificate_ends_unix_ms) : ''],
      }))));
  });
}

