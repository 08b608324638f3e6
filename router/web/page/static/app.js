// One app: what happened to it, where it runs, and why each machine gets traffic or not.
import {appLink, count, covers, coverageWords, gaps, h, inOrder, machineLink, name, workerLink, plural, regionLink, span, state, table, word} from './dom.js';
import {alarms, shellWord} from './alarms.js';
import {follow, get} from './api.js';
import {watchHistory} from './apphistory.js';
import {watchFleet} from './fleet.js';
import {watchPool} from './pool.js';
import {requestsOf, warningsOf} from './requests.js';
import {watchRoutes} from './routes.js';

const maxRows = 200;

export function app(place) {
  const at = place.places[0] ?? '';
  const regions = new Map(); // name: {machines, coverage}
  let synced = null, more = new Set(), drawing = 0, near = null;
  let refused = false; // the page shows only the error
  const of = r => regions.get(r) ?? regions.set(r, {machines: new Map(), coverage: null, fresh: null}).get(r);
  const key = m => `${m.worker}\n${m.id}`;

  const take = line => {
    const r = line.region && of(line.region);
    if (line.machine) (r.fresh ?? r.machines).set(key(line.machine), line.machine);
    else if (line.gone) (r.fresh ?? r.machines).delete(key(line.gone));
    else if (line.reset) r.fresh = new Map();
    else if (line.synced && r.fresh) [r.machines, r.fresh] = [r.fresh, null];
    else if (line.status) r.coverage = line.status.coverage[line.region];
    else if (line.app_synced) {
      synced = line.app_synced;
      for (const [name, c] of Object.entries(synced.coverage)) of(name).coverage = c;
    }
  };

  const draw = () => {
    const known = [...regions].filter(([, r]) => r.machines.size > 0 || r.coverage && !covers(r.coverage)).sort(([a], [b]) => a.localeCompare(b));
    const all = known.flatMap(([, r]) => [...r.machines.values()]), served = all.filter(m => m.routable).length;
    const coverage = Object.fromEntries([...regions].filter(([, r]) => r.coverage).map(([n, r]) => [n, r.coverage]));
    const complete = synced && Object.values(coverage).every(covers);
    const warnings = warningsOf(at), failing = warnings.filter(t => t.cause === 'requests-fail').map(t => t.region);
    place.show(at,
      h('h1', {}, 'App ', name(at)),
      h('p', {class: 'lead', role: 'status'}, !synced ? 'Querying the regions …'
        : all.length === 0 ? (complete ? 'This app has no machines.' : 'No machines found in the regions that answered.')
        : [plural(all.length, 'machine'), ' in ', plural(known.filter(([, r]) => r.machines.size).length, 'region'), '. ',
          failing.length > 0 ? h('strong', {}, `Its requests fail in ${failing.join(', ')}.`)
          : served === all.length ? 'All of them can take traffic.' : `${count(served)} can take traffic, ${count(all.length - served)} cannot.`]),
      synced && gaps(coverage, complete),
      near?.length > 0 && all.length === 0 && h('p', {}, 'Similar names: ', near.map((n, i) => [i > 0 && ', ', appLink(n)]), '.'),
      alarms(warnings),
      requestsOf(at),
      past(),
      routes(),
      all.length > 0 && pool(),
      known.map(([region, r]) => part(region, r)));
  };
  const drawSoon = () => {
    cancelAnimationFrame(drawing);
    drawing = requestAnimationFrame(() => refused || place.signal.aborted || draw());
  };
  watchFleet({signal: place.signal, heard() {}, lost() {}, fail() {}}, drawSoon); // the app's own stream reports a lost router
  const past = watchHistory(place, at, drawSoon);
  const pool = watchPool(place, at, () => synced && draw());
  const routes = watchRoutes(place, at, () => synced && draw());

  const part = (region, r) => {
    const list = [...r.machines.values()].sort((a, b) => a.routable - b.routable || inOrder(a.id, b.id));
    const shown = more.has(region) ? list : list.slice(0, maxRows);
    return h('section', {'data-key': region},
      h('h2', {}, regionLink(region), ' ', covers(r.coverage) ? state('up', 'answers') : state('down', coverageWords[r.coverage?.state] ?? 'loading')),
      list.length > 0 && table(`Machines in ${region}`, ['Machine', 'Traffic', 'State', 'Health', 'Worker', 'Addresses and ports'], shown.map(m => ({key: key(m), cells: [
        machineLink(m.id), traffic(m), stateWord(m), word(m.health) || h('span', {class: 'quiet'}, 'not checked'), workerLink(region, m), serves(m)]}))),
      undrain(shown),
      list.length > shown.length && h('button', {type: 'button', onclick: () => { more.add(region); draw(); }}, `Show all ${count(list.length)}`));
  };

  follow(`api/v1/watch?app=${encodeURIComponent(at)}`, place.signal, () => { regions.clear(); synced = null; }, line => {
    take(line);
    if (line.app_synced && ![...regions.values()].some(r => r.machines.size) && !near) {
      near = [];
      get(`api/v1/apps/${encodeURIComponent(at)}`, place.signal).then(a => { near = a.near ?? []; draw(); }, () => {});
    }
    drawSoon();
  }, (err, over) => {
    refused = over;
    over ? place.fail(err) : place.lost(err);
  });
  const timer = setInterval(() => synced && place.heard(), 2000); // a watch is quiet while nothing changes
  place.signal.addEventListener('abort', () => clearInterval(timer));
}

// traffic says whether a machine gets any, and why not.
export function traffic(m, yes = 'yes') {
  const why = [...m.why_not, m.contested && 'contested: another worker claims it', m.unconfirmed && 'unconfirmed by its source or daemon'].filter(Boolean).join('; ');
  if (m.state === 'MACHINE_STATE_ENDED') return state('off', ['ended', word(m.why) && `: ${word(m.why)}`]);
  if (isDrained(m)) return state('off', yes === 'yes' ? 'none: drained' : 'is drained');
  if (m.current && isAsleep(m)) return state('off', yes === 'yes' ? 'none: asleep' : 'is asleep');
  if (onlyFails(m)) return state('down', [yes === 'yes' ? '' : 'is ', 'a last resort at most: ', name(why)]);
  if (!m.routable) return state('down', [yes === 'yes' ? 'none' : 'gets no traffic', why && ': ', why && name(why)]);
  if (m.expired) return state('off', [yes === 'yes' ? '' : 'is ', 'a last resort at most: its host has expired']);
  if (m.suspect) return state('doubt', `${yes}, as a last resort: its node does not answer`);
  return why ? state('doubt', [yes, ', ', why]) : state('up', yes);
}

// stateWord is a machine's state as people say it.
export const stateWord = m => isAsleep(m) ? 'asleep' : word(m.state);

function isAsleep(m) {
  if (m.state !== 'MACHINE_STATE_STOPPING') return false;
  try {
    const traits = JSON.parse(m.metadata).firebreak;
    return traits.asleep === true && traits.terminating !== true;
  } catch {
    return false; // it has no traits
  }
}

const isDrained = m => m.why_not.includes('it is drained');
const onlyFails = m => m.why_not.join() === 'its health is failing';

// undrain shows the command that undoes the drains among machines, if there are any.
export function undrain(machines) {
  const ids = [...new Set(machines.filter(isDrained).map(m => m.id))];
  const words = ['firebreak', 'machine', 'undrain', ...ids.some(id => id.startsWith('-')) ? ['--'] : [], ...ids];
  return ids.length > 0 && h('p', {}, 'To send traffic to drained machines again: ', h('code', {}, name(words.map(shellWord).join(' '))));
}

export const serves = m => name([m.addresses.join(', '), m.services.map(s => [s.name && `${s.name} `, s.port, s.protocol && s.protocol !== 'tcp' && `/${s.protocol}`].filter(Boolean).join('')).join(', ')].filter(Boolean).join(' · '));
export const since = ms => Number(ms) ? `for ${span(Date.now() - Number(ms))}` : '';
