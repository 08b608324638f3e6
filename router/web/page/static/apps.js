// The list of apps, the worst first: healthy machines of all, by region, and routes.
import {appLink, count, gaps, h, name, plural, regionLink, state, table} from './dom.js';
import {poll} from './api.js';

const pageSize = 100;
const regionsShown = 4, routesShown = 2, vacantShown = 5;
const routesEvery = 60e3; // the router asks the edges for all their routes

// The mark, the word and the meaning of each status, the worst first.
const statuses = {
  down: ['down', 'down', 'No machine is healthy'],
  unreachable: ['down', 'unreachable', 'None of its regions answers'],
  requests_fail: ['down', 'requests fail', 'Its errors have risen sharply in a region'],
  short: ['down', 'short', 'Fewer than half of its machines in a region are healthy'],
  degraded: ['doubt', 'degraded', 'A machine fails its checks or has lost its host'],
  unknown: ['doubt', 'unknown', 'One of its regions was not counted'],
  starting: ['off', 'starting', 'A machine is starting'],
  healthy: ['up', 'healthy', 'All its machines are healthy'],
  out_of_service: ['off', 'out of service', 'All its machines are asleep, stopping or drained, or have no weight or address'],
};

export function apps(place) {
  const query = Object.fromEntries(new URLSearchParams(location.search));
  const {name: text = '', status = ''} = query, offset = Number(query.offset) || 0;
  const link = change => `apps?${new URLSearchParams(Object.entries({name: text, status, ...change}).filter(([, value]) => value))}`;
  let list = null, routes = null, routesError = '';

  const draw = () => place.show('Apps',
    h('h1', {}, text ? ['Apps matching ', h('q', {}, name(text))] : 'Apps'),
    !list ? h('p', {class: 'quiet'}, 'Querying the regions …') : [
      gaps(list.coverage, list.complete),
      vacancies(routes?.vacant.filter(r => r.app.includes(text)) ?? []),
      h('section', {class: 'apps', 'data-key': 'apps'},
        filters(list.statuses, status, link),
        list.apps.length === 0 ? h('p', {}, 'No apps found. ', text && h('a', {href: `machine?id=${encodeURIComponent(text)}`}, 'Search for a machine with this ID'))
          : table('Apps', ['App', 'Status', 'Healthy machines', 'By region', 'Routes'], steady(list.apps).map(app => row(app, routesOf(app, routes, routesError)))),
        (offset > 0 || list.more) && h('p', {class: 'row pages'},
          list.apps.length > 0 && `Apps ${count(offset + 1)} to ${count(offset + list.apps.length)}`,
          offset > 0 && h('a', {href: link({offset: Math.max(0, offset - pageSize)})}, 'Previous'),
          list.more && h('a', {href: link({offset: offset + pageSize})}, 'Next')),
        (routesError || routes?.note) && h('p', {class: 'quiet'}, name(routesError || routes.note), ' See ', h('a', {href: 'routes'}, 'Routes'), '.')),
    ]);
  draw();

  poll(`api/v1/app-health?${new URLSearchParams({name: text, status, offset, limit: pageSize})}`, place.signal, 4000, answer => {
    list = answer;
    place.heard();
    draw();
  }, (err, over) => over ? place.fail(err) : place.lost(err));
  poll('api/v1/routes', place.signal, routesEvery, answer => {
    routes = indexRoutes(answer);
    routesError = '';
    if (list) draw();
  }, err => {
    routesError = `The routes cannot be read: ${err.message}.`;
    if (list) draw();
  });
}

// steady keeps the order of the rows while a mouse is on them, so that no link moves away from a click.
function steady(list) {
  if (!matchMedia('(hover: hover)').matches) return list;
  const places = new Map([...document.querySelectorAll('.apps tbody:hover tr')].map((tr, i) => [tr.dataset.key, i]));
  return list.toSorted((a, b) => (places.get(a.app) ?? pageSize) - (places.get(b.app) ?? pageSize));
}

function filters(numbers, chosen, link) {
  const one = (status, title, content) => h('li', {}, h('a', {href: link({status}), title, 'aria-current': status === chosen && 'true'}, content));
  return h('ul', {class: 'filters', 'aria-label': 'Apps by status'},
    one('', null, plural(Object.values(numbers).reduce((a, b) => a + b, 0), 'app')),
    Object.entries(statuses).filter(([status]) => numbers[status] || status === chosen).map(([status, [mark, word, meaning]]) =>
      one(status, meaning, state(mark, `${count(numbers[status] ?? 0)} ${word}`))));
}

const allOf = c => c.healthy + c.failing + c.host_down + c.starting;
const share = c => `${count(c.healthy)} of ${count(allOf(c))}`;
const reasons = c => [[c.failing, 'failing'], [c.host_down, 'with host down'], [c.starting, 'starting'], [c.asleep, 'asleep'], [c.out_of_service - (c.asleep ?? 0), 'out of service']]
  .filter(([n]) => n > 0).map(([n, words]) => `${count(n)} ${words}`);

const idleWord = c => c.asleep > 0 && c.asleep === c.out_of_service ? 'asleep' : 'out of service';

function row(app, routes) {
  const [mark, word, meaning] = statuses[app.status], unknown = app.regions.filter(r => !r.count);
  const notes = [...reasons(app.counted), ...unknown.length > 0 ? [`at least ${count(unknown.reduce((n, r) => n + r.at_least, 0))} not counted`] : []];
  return {key: app.app, cells: [
    appLink(app.app),
    h('span', {title: meaning}, state(mark, app.status === 'out_of_service' ? idleWord(app.counted) : word)),
    [allOf(app.counted) > 0 ? share(app.counted) : unknown.length > 0 ? 'unknown' : '–', ' ', h('p', {class: 'quiet'}, notes.join(', '))],
    few(app.regions.map(regionItem), regionsShown),
    routes,
  ]};
}

// routesOf returns the cell with an app's routes. They come seconds after the list if a region hangs.
function routesOf(app, routes, error) {
  if (!routes) return h('span', {class: 'quiet'}, error ? 'unknown' : 'loading …');
  const found = routes.byApp.get(app.app);
  if (found) return few([...found].map(routeItem), routesShown);
  return routes.partial && app.regions.some(r => !r.count) ? h('span', {class: 'quiet'}, 'unknown') : '';
}

function regionItem({region, count: c, held}) {
  const figure = !c ? state('doubt', held ? 'withdrawn, held by the brake' : 'unknown')
    : allOf(c) === 0 ? state('off', idleWord(c))
    : 2 * c.healthy < allOf(c) ? state('down', share(c))
    : c.failing + c.host_down > 0 ? state('doubt', share(c)) : share(c);
  return h('li', {title: c && reasons(c).join(', ') || null}, regionLink(region), ' ', figure);
}

const routeItem = ([route, problem]) => h('li', {}, name(route), problem && [' ', state(problem === 'vacant' ? 'down' : 'doubt', problem)]);

// few shows the first items, and the others on request.
const few = (items, most) => items.length <= most + 1 ? h('ul', {}, items)
  : [h('ul', {}, items.slice(0, most)), h('details', {}, h('summary', {}, `${count(items.length - most)} more`), h('ul', {}, items.slice(most)))];

// indexRoutes returns each app's routes with their problems, those with a problem first.
function indexRoutes(answer) {
  const byApp = new Map(), vacant = answer.routes.filter(r => r.state === 'vacant');
  for (const [routes, problem] of [[vacant, 'vacant'], [answer.refused, 'refused'], [answer.routes, '']]) {
    for (const {app, route} of routes) {
      if (!byApp.has(app)) byApp.set(app, new Map());
      if (!byApp.get(app).has(route)) byApp.get(app).set(route, problem);
    }
  }
  const partial = !answer.complete || answer.unasked > 0;
  const note = partial ? 'Some routes may be missing.'
    : answer.predicted && byApp.size > 0 ? 'No edge keeps routes: these are what a new edge would decide.' : null;
  return {byApp, vacant, partial, note};
}

// vacancies names the routes without a machine. Their apps may have no row.
const vacancies = routes => routes.length > 0 && h('p', {class: 'banner', 'data-key': 'vacant'},
  h('strong', {}, 'Routes without a machine answer 503: '),
  routes.slice(0, vacantShown).map((r, i) => [i > 0 && ', ', name(r.route), ' of ', appLink(r.app)]),
  routes.length > vacantShown && [' and ', h('a', {href: 'routes'}, `${count(routes.length - vacantShown)} more`)], '.');
