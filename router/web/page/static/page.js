// The page: which view an address shows, and what is around it. Each view is a
// function that gets a place to draw in and a signal that ends it. Addresses are
// relative to where the page begins, which may be a path of a proxy.
import {h, morph, name, span} from './dom.js';
import {get, onSignIn, setToken} from './api.js';
import {overview} from './overview.js';
import {region} from './region.js';
import {hosts} from './hosts.js';
import {edges} from './edges.js';
import {routes} from './routes.js';
import {apps} from './apps.js';
import {app} from './app.js';
import {machine} from './machine.js';
import {node} from './node.js';
import {sql} from './sql.js';

const views = {'': overview, region, hosts, edges, routes, apps, app, machine, node, sql};
const main = document.getElementById('main'), live = document.getElementById('live');
const root = new URL(document.baseURI).pathname;
let ending = new AbortController();

// draw shows a view in place of the one before.
function draw(moved) {
  ending.abort();
  ending = new AbortController();
  const {signal} = ending;
  const [view, ...rest] = location.pathname.slice(root.length).split('/');
  let places;
  try { places = rest.map(decodeURIComponent); } catch { places = null; }
  for (const a of document.querySelectorAll('nav a')) {
    const to = a.pathname.slice(root.length);
    const here = to ? to.replace(/s$/, '') === view.replace(/s$/, '') : !view || view === 'region';
    a.toggleAttribute('data-here', here);
    here ? a.setAttribute('aria-current', 'page') : a.removeAttribute('aria-current');
  }
  const place = {
    signal,
    places: places ?? [],
    // show draws the whole view anew.
    show(title, ...content) {
      if (signal.aborted) return;
      document.title = title ? `${title} – Firebreak` : 'Firebreak';
      morph(main, h('main', {id: 'main', tabindex: -1}, ...content));
    },
    // heard says that the view is current; lost, that it is not.
    heard() { said = Date.now(); failure = ''; tell(); },
    lost(err) { failure = err.message; tell(); },
    fail(err) { place.show('Error', h('h1', {}, 'This page could not be loaded'), h('p', {class: 'banner'}, err.message)); },
  };
  said = 0;
  failure = '';
  tell();
  main.replaceChildren();
  if (moved) {
    scrollTo(0, 0);
    main.focus({preventScroll: true});
  }
  if (places && Object.hasOwn(views, view)) views[view](place);
  else {
    said = Infinity; // it says nothing that could grow old
    tell();
    place.show('No such page', nowhere(view));
  }
}

// nowhere says that there is no such page, and which may be meant.
function nowhere(view) {
  const near = Object.keys(views).filter(v => v && (v.startsWith(view.slice(0, 2)) || view.startsWith(v.slice(0, 3))));
  return [
    h('h1', {}, 'There is no such page'),
    h('p', {}, 'Nothing is at ', h('code', {}, name(location.pathname)), '. ',
      near.length > 0 && ['Similar pages: ', near.map((v, i) => [i > 0 && ', ', h('a', {href: {app: 'apps', node: './', machine: 'apps', region: './'}[v] ?? v}, v)]), '. '],
      h('a', {href: './'}, 'The overview'), ' links to everything.'),
  ];
}

// How current the page is.

let said = 0, failure = '';
function tell() {
  const age = Date.now() - said;
  const [kind, text] = said === Infinity ? ['', ''] : failure ? ['bad', `Lost connection to the router, retrying: ${failure}`]
    : !said ? ['wait', 'Connecting']
    : age < 8000 ? ['good', 'Live'] : ['bad', `No update for ${span(age)}`];
  if (live.textContent !== text) live.textContent = text;
  live.className = kind;
}
setInterval(tell, 1000);

// Links within the page draw a view; others are the browser's.
document.addEventListener('click', e => {
  const a = e.target.closest('a[href]');
  if (!a || e.defaultPrevented || e.button || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey) return;
  const to = new URL(a.getAttribute('href'), document.baseURI); // a link in SVG has no pathname
  if (to.origin !== location.origin || !to.pathname.startsWith(root) || to.pathname.startsWith(`${root}api/`)) return;
  e.preventDefault();
  if (to.hash) main.focus(); // it skips to the content
  else go(to.pathname + to.search);
});
addEventListener('popstate', () => draw(true));
export function go(path) {
  history.pushState(null, '', path);
  draw(true);
}

// Finding: an app by a part of its name, a node or an edge by its name, anything else is a
// machine's id.

const find = document.getElementById('find'), known = document.getElementById('find-known');
let searching;
find.addEventListener('input', () => {
  clearTimeout(searching);
  searching = setTimeout(async () => {
    const text = find.elements.find.value.trim();
    if (!text) return;
    const {apps} = await get(`api/v1/apps?limit=8&name=${encodeURIComponent(text)}`).catch(() => ({apps: []}));
    known.replaceChildren(...apps.map(a => h('option', {value: a.app})));
  }, 200);
});
find.addEventListener('submit', async e => {
  e.preventDefault();
  const text = find.elements.find.value.trim();
  if (!text) return;
  const part = encodeURIComponent(text);
  const [list, fleet] = await Promise.all([get(`api/v1/apps?limit=50&name=${part}`), get('api/v1/fleet')]).catch(() => [{apps: []}, {nodes: [], regions: [], edges: []}]);
  const node = fleet.nodes.find(n => n.name === text || `${n.region}/${n.name}` === text);
  find.reset();
  if (list.apps.some(a => a.app === text)) go(`app/${part}`);
  else if (node) go(`node/${node.region || node.role}/${node.name}`);
  else if (fleet.edges.some(e => e.name === text)) go(`edges?name=${part}`);
  else if (fleet.regions.some(r => r.region === text)) go(`region/${part}`);
  else if (list.apps.length) go(`apps?name=${part}`);
  else if (/^https?:\/\//i.test(text)) go(`routes?url=${part}`);
  else go(`machine?id=${part}`);
});

// A router that asks for a token says no to the first questions: one dialog is for all.
onSignIn(again => new Promise(done => {
  const form = h('form', {class: 'sign-in', onsubmit: e => {
    e.preventDefault();
    setToken(form.elements.token.value.trim());
    form.closest('dialog').remove();
    done();
  }},
    h('h1', {}, 'Enter the access token'),
    h('p', {}, again ? 'The router rejected that token. ' : '', 'The token is in the file named by the router’s ', h('code', {}, 'http.token_file'), ' setting. The browser keeps it until you close this tab.'),
    h('label', {for: 'token'}, 'Token'),
    h('input', {id: 'token', name: 'token', type: 'password', autocomplete: 'off', required: true, pattern: '\\s*[!-~]+\\s*', title: 'letters, digits and punctuation, without spaces'}),
    h('button', {}, 'Sign in'));
  const dialog = h('dialog', {'aria-label': 'Token', oncancel: e => e.preventDefault()}, form);
  document.body.append(dialog);
  dialog.showModal();
}));

get('api/v1/status').then(s => { document.getElementById('fleet').textContent = s.fleet; }, () => {});
draw(false);
