// Routes: where each host name leads at the edges, and which claims they refuse.
import {appLink, count, h, name, plural, span, state, table} from './dom.js';
import {shellWord} from './alarms.js';
import {get} from './api.js';

const every = 10000;
const maxRows = 200;

const few = names => name(names.length > 3 ? `${names.slice(0, 2).join(', ')} and ${names.length - 2} more` : names.join(', '));
const command = words => h('code', {}, name(words.map(shellWord).join(' ')));

function routeTable(caption, all) {
  const vacant = all.find(r => r.state === 'vacant');
  return all.length > 0 && [
    table(caption, ['Route', 'App', 'Service', 'State', 'Homes', 'Edges'], all.slice(0, maxRows).map(r => ({cells: [
      name(r.route), appLink(r.app), name(r.protocol === 'http' ? r.service : `${r.service} (${r.protocol})`),
      r.state === 'vacant' ? state('down', `vacant: 503 for another ${span(r.expires_unix_ms - Date.now())}`) : state('up', r.accepted ? 'active, accepted' : 'active'),
      few(r.homes), [few(r.edges), r.differs_at && [' ', state('doubt', ['differs at ', few(r.differs_at)])]]]}))),
    all.length > maxRows && h('p', {class: 'quiet'}, `Only the first ${count(maxRows)} routes are shown. Look up a URL to find another.`),
    vacant && h('p', {}, 'To end a vacant route before it expires: ', command(['firebreak', 'route', 'remove', vacant.route])),
  ];
}

const refusals = all => all.slice(0, maxRows).map(r => h('div', {class: 'refusal'},
  h('p', {}, state(r.decided ? 'off' : 'doubt', ['Refused at ', few(r.edges), '.']), ' ', name(r.because)),
  h('ul', {}, r.steps.map(s => h('li', {}, name(s.text), s.command && [': ', command(s.command)])))));

// sources says what an answer lacks.
const sources = a => [
  a.predicted && h('p', {class: 'quiet'}, 'No edge keeps routes. This is what a new edge would decide from the machines’ labels.'),
  a.unasked > 0 && h('p', {class: 'quiet'}, `Not asked: ${plural(a.unasked, 'more edge')}.`),
  !a.complete && h('div', {class: 'banner', role: 'note'}, h('strong', {}, 'Routes of these edges may be missing:'),
    h('ul', {}, a.edges.filter(e => e.error).map(e => h('li', {}, name(e.edge), ': ', name(e.error))))),
];

const matched = a => [
  h('p', {class: 'lead', role: 'status'}, name(a.because)),
  routeTable('Routes of the URL', a.route ? [a.route, ...a.others] : []),
  h('p', {}, h('a', {href: 'routes'}, 'Show all routes')),
];

const listed = a => routeTable('Routes', a.routes)
  || a.complete && h('p', {}, 'There are no routes. A label such as ', h('code', {}, 'firebreak.route=shop.example.com'), ' makes one.');

export function routes(place) {
  let url = new URLSearchParams(location.search).get('url') ?? '';
  const lookUp = event => {
    event.preventDefault();
    url = event.target.elements.url.value.trim();
    history.pushState(null, '', location.pathname + (url && `?url=${encodeURIComponent(url)}`));
    ask();
  };
  const draw = (...content) => place.show('Routes',
    h('h1', {}, 'Routes'),
    h('form', {class: 'row', 'data-key': 'lookup', onsubmit: lookUp},
      h('input', {name: 'url', type: 'search', value: url, 'aria-label': 'URL', placeholder: 'shop.example.com/api', autocapitalize: 'none', spellcheck: 'false'}),
      h('button', {}, 'Look up')),
    content);
  const ask = async () => {
    const asked = url;
    const a = await get(url ? `api/v1/routes/match?url=${encodeURIComponent(url)}` : 'api/v1/routes', place.signal).catch(error => ({error}));
    if (asked !== url || place.signal.aborted) return;
    if (a.error && a.error.status !== 400) return place.lost(a.error);
    place.heard();
    if (a.error) draw(h('p', {class: 'banner'}, name(a.error.message)));
    else draw(sources(a), url ? matched(a) : listed(a), refusals(a.refused));
  };
  draw();
  repeat(place, ask, every / 2);
}

// watchRoutes asks for the routes of an app, and then calls draw. The function that it returns makes
// the section. A prediction queries every region, so it is not repeated.
export function watchRoutes(place, app, draw) {
  let a = null;
  repeat(place, async () => {
    if (a?.predicted) return;
    a = await get(`api/v1/routes?app=${encodeURIComponent(app)}`, place.signal).catch(() => null);
    draw();
  }, every);
  return () => a && a.routes.length + a.refused.length > 0 && h('section', {'data-key': 'the routes'},
    h('h2', {}, 'Routes'), sources(a), routeTable('Routes of the app', a.routes), refusals(a.refused));
}

function repeat(place, ask, ms) {
  ask();
  const timer = setInterval(() => document.hidden || ask(), ms);
  place.signal.addEventListener('abort', () => clearInterval(timer));
}
