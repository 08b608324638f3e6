// Hosts: every member of the fleet, with a row for each of its roles.
import {count, edgeLink, h, inOrder, moment, name, nodeLink, plural, regionLink, state, table} from './dom.js';
import {get} from './api.js';

const every = 3000;
const atOnce = 100; // hosts, until all are asked for

const colours = {ready: 'up', unready: 'doubt', joining: 'doubt', suspected: 'doubt', restarting: 'doubt', draining: 'doubt', expired: 'off'};
const colour = role => colours[role.state] ?? 'down';

// rank puts the hosts that need attention first, and the expired ones last.
const rank = host => Math.min(...host.roles.map(role => ['down', 'doubt', 'up', 'off'].indexOf(colour(role))));

const matches = (host, text) => [host.name, ...host.roles.flatMap(r => [r.role, r.region, r.address, r.version, r.token, r.state])].some(value => value.includes(text));

function link(host, role) {
  if (['joining', 'unstarted', 'expired'].includes(role.state)) return name(host.name);
  return role.role === 'edge' ? edgeLink(host.name) : nodeLink(role.region, host.name, role.role);
}

const heads = ['Host', 'State', 'Role', 'Region', 'Address', 'Version', 'Token', 'Joined'];
const rows = host => host.roles.map(r => ({key: `${r.role}/${r.region}/${host.name}`, cells: [
  link(host, r), state(colour(r), r.state), r.role, r.region && regionLink(r.region), name(r.address), name(r.version), name(r.token), r.joined_unix_ms > 0 && moment(r.joined_unix_ms)]}));

export async function hosts(place) {
  const query = new URLSearchParams(location.search), expired = query.get('expired') === 'true';
  let text = query.get('name') ?? '', most = atOnce, list;
  const draw = () => {
    const found = list.hosts.filter(host => matches(host, text)).sort((a, b) => rank(a) - rank(b) || inOrder(a.name, b.name));
    place.show('Hosts',
      h('h1', {}, 'Hosts ', h('span', {class: 'quiet'}, count(list.hosts.length))),
      !list.current && h('p', {class: 'banner'}, 'No global node has told this router its members, so new hosts and tokens may be missing.'),
      h('div', {class: 'row', 'data-key': 'filter'},
        h('input', {type: 'search', value: text, 'aria-label': 'Filter the hosts', placeholder: 'Name, region, token or state', oninput: e => { text = e.target.value.trim(); draw(); }}),
        list.expired > 0 && h('p', {}, h('a', {href: expired ? 'hosts' : 'hosts?expired=true'}, `${expired ? 'Hide' : 'Show'} ${plural(list.expired, 'expired host')}`))),
      found.length === 0 ? h('p', {}, 'No host matches.') : table('Hosts', heads, found.slice(0, most).flatMap(rows), {class: 'scroll edges'}),
      found.length > most && h('p', {}, h('button', {type: 'button', onclick: () => { most = Infinity; draw(); }}, `Show ${plural(found.length - most, 'more host')}`)));
  };
  while (!place.signal.aborted) {
    try {
      if (!list || !document.hidden) {
        list = await get(`api/v1/hosts?expired=${expired}`, place.signal);
        place.heard();
        draw();
      }
    } catch (err) {
      if (!place.signal.aborted) place.lost(err);
    }
    await new Promise(done => setTimeout(done, every));
  }
}
