// What the page is made of. Text is always text: nothing here, or anywhere else in
// these files, reads HTML from a string.

const svg = new Set(['svg', 'path', 'rect', 'text', 'pattern', 'g', 'svg:a', 'svg:title']);

// h makes an element. Children are elements, texts, numbers, lists of them, or
// null and false for nothing. The prefix svg: is for names that HTML has too.
export function h(name, attributes, ...children) {
  const e = svg.has(name) ? document.createElementNS('http://www.w3.org/2000/svg', name.replace('svg:', '')) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes ?? {})) {
    if (value == null || value === false) continue;
    if (key.startsWith('on')) e[key] = value;
    else e.setAttribute(key, value === true ? '' : value);
  }
  e.append(...children.flat(9).filter(c => c != null && c !== false).map(c => c instanceof Node ? c : String(c)));
  return e;
}

// What nobody sees, and what turns the order of letters: a name with it would pass
// for another.
const unseen = /[\u200b\u200e\u200f\u202a-\u202e\u2060-\u2069\ufeff]/;

// name shows what users wrote: apart from the text around it, whichever way it runs,
// and with a mark for each letter that cannot be seen.
export const name = text => h('bdi', {}, !unseen.test(text) ? text : [...text].map(c => unseen.test(c)
  ? h('span', {class: 'unseen'}, `U+${c.codePointAt(0).toString(16).toUpperCase()}`) : c));

// inOrder compares names as people sort them: 9 before 10.
export const inOrder = (a, b) => a.localeCompare(b, 'en', {numeric: true});

// morph makes old look like next, and keeps what is the same: focus, selection and
// the place to which something is scrolled stay where they are. Children with a
// data-key are known by it.
export function morph(old, next) {
  for (const a of [...old.attributes]) if (!next.hasAttribute(a.name) && a.name !== 'open') old.removeAttribute(a.name);
  for (const a of next.attributes) if (old.getAttribute(a.name) !== a.value) old.setAttribute(a.name, a.value);
  for (const key of ['onclick', 'onsubmit', 'oninput', 'onchange', 'onkeydown', 'onblur', 'onpointerdown', 'onpointermove', 'onpointerleave']) if (old[key] !== next[key]) old[key] = next[key];
  const keyed = new Map([...old.childNodes].filter(c => c.dataset?.key).map(c => [c.dataset.key, c]));
  let at = old.firstChild;
  for (const want of [...next.childNodes]) {
    const key = want.dataset?.key;
    let have = key ? keyed.get(key) : at;
    if (!have || have.nodeName !== want.nodeName || !key && have.dataset?.key) {
      old.insertBefore(want, at);
      continue;
    }
    if (have !== at) old.insertBefore(have, at);
    else at = at.nextSibling;
    if (have.nodeType === Node.TEXT_NODE) {
      if (have.data !== want.data) have.data = want.data;
    } else if (!have.hasAttribute('data-own')) morph(have, want);
  }
  while (at) {
    const gone = at;
    at = at.nextSibling;
    gone.remove();
  }
}

// Words and numbers.

export const count = n => Math.round(n).toLocaleString('en');
export const rate = n => n < 0 ? '–' : n < 9.95 ? n.toFixed(1) : count(n);
// duration is a time in milliseconds, in the unit that suits it.
export const duration = ms => ms < 999.5 ? `${ms < 9.95 ? Number(ms.toFixed(1)) : Math.round(ms)} ms` : ms < 9950 ? `${Number((ms / 1000).toFixed(1))} s` : span(ms);
// A change that takes slowMS to be seen is slow.
export const slowMS = 2000;
// delay says how soon a change is seen.
export function delay(p50, p99) {
  if (p50 < 0) return 'not measured yet';
  return [duration(p50), ', ', p99 < slowMS ? `p99 ${duration(p99)}` : h('span', {class: 'slow'}, `p99 ${duration(p99)}: slow`)];
}
export const plural = (n, one, many) => `${count(n)} ${n === 1 ? one : many ?? one + 's'}`;

// word is a value of an enum as people say it; empty for none.
export const word = text => text.replace(/^(MACHINE_STATE|HEALTH_STATUS|END_WHY)_/, '').replace('UNSPECIFIED', '').toLowerCase();

// span is a time that has passed, in its two largest units.
export function span(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min` + (s < 600 && s % 60 ? ` ${s % 60} s` : '');
  if (s < 86400) return `${Math.floor(s / 3600)} h` + (s % 3600 >= 60 ? ` ${Math.floor(s % 3600 / 60)} min` : '');
  return plural(Math.floor(s / 86400), 'day');
}

export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let i = 0;
  for (n = Number(n); n >= 1024 && i < units.length - 1; i++) n /= 1024;
  return `${n < 9.95 && i ? n.toFixed(1) : Math.round(n)} ${units[i]}`;
}

// Moments are in UTC, as in logs and in what commands print: 14:14:11Z, with the day
// unless that is today.
export const day = ms => new Date(Number(ms)).toISOString().slice(0, 10);
export const clock = ms => `${day(ms) === day(Date.now()) ? '' : `${day(ms)} `}${new Date(Number(ms)).toISOString().slice(11, 19)}Z`;
export const hourAndMinute = ms => new Date(Number(ms)).toISOString().slice(11, 16);
export const date = ms => new Date(Number(ms)).toLocaleDateString('en', {month: 'short', day: 'numeric', timeZone: 'UTC'});
// minute is a moment in a sentence: 14:14, or Dec 25, 14:14.
export const minute = ms => `${day(ms) === day(Date.now()) ? '' : `${date(ms)}, `}${hourAndMinute(ms)}`;
export const moment = ms => h('time', {datetime: new Date(Number(ms)).toISOString(), title: new Date(Number(ms)).toLocaleString('en-GB', {dateStyle: 'medium', timeStyle: 'long'})}, clock(ms));

// Links to everything.

const part = encodeURIComponent;
export const appLink = app => h('a', {href: `app/${part(app)}`}, name(app));
export const regionLink = region => h('a', {href: `region/${part(region)}`}, name(region));
export const machineLink = id => h('a', {href: `machine?id=${part(id)}`}, name(id));
export const nodePath = (region, node, role) => `node/${part(region || role)}/${part(node)}`;
export const nodeLink = (region, node, role) => h('a', {href: nodePath(region, node, role)}, name(node));
// workerLink names the worker of a machine. The pods of a cluster belong to no node, so they link to their region.
export const workerLink = (region, m) => m.worker === 'cluster' ? h('a', {href: `region/${part(region)}`}, name(m.worker)) : nodeLink(region, m.worker);
export const edgeLink = edge => h('a', {href: `edges?name=${part(edge)}`}, name(edge));

// number heads a column of numbers.
export const number = text => ({text, number: true});

// table makes a table that scrolls within itself on a small screen. Heads are texts
// or numbers.
export function table(caption, heads, rows, attributes) {
  const kind = heads.map(t => t.number && 'number');
  return h('div', {class: 'scroll', tabindex: 0, role: 'region', 'aria-label': caption, ...attributes},
    h('table', {},
      h('caption', {class: 'hidden'}, caption),
      h('thead', {}, h('tr', {}, heads.map((t, i) => h('th', {scope: 'col', class: kind[i]}, t.number ? t.text : name(t))))),
      h('tbody', {}, rows.map(r => h('tr', {'data-key': r.key, class: r.class},
        r.cells.map((c, i) => i === 0 ? h('th', {scope: 'row', class: kind[i]}, c) : h('td', {class: kind[i]}, c)))))));
}

// facts is a list of what is known, without what is empty.
export const facts = list => h('dl', {class: 'facts'}, list.filter(([, v]) => v != null && v !== '' && v !== false).map(([k, v]) =>
  h('div', {}, h('dt', {}, k), h('dd', {}, v))));

// state is a mark with its word: shape and word say what the colour says.
export const state = (kind, text) => h('span', {class: `state ${kind}`}, text);

// expiry is the end of a certificate; empty if that is unknown.
export function expiry(ms) {
  const left = Number(ms) - Date.now();
  return !Number(ms) ? '' : left < 0 ? state('down', `${day(ms)}, expired`) : `${day(ms)}, in ${span(left)}`;
}

// Coverage as a person reads it.
export const coverageWords = {
  live: 'answers', pruned: 'answers, does not run this app', stale: 'stale, showing last known state', pruned_stale: 'does not report', timeout: 'timed out',
  unreachable: 'does not answer', refused: 'rejects requests', fenced: 'reports a different generation', held: 'app withdrawn, held by the brake',
};
export const covers = c => c?.state === 'live' || c?.state === 'pruned';

// plain leaves out of an error what only its program understands.
const plain = text => text.replace(/rpc error: code = \w+ desc = /g, '').replace(/connection error: desc = "transport: .*?([^:"]+)"/, '$1').trim();

// gaps says which regions an answer lacks, and why; null if none.
export function gaps(coverage, complete) {
  const open = Object.entries(coverage ?? {}).filter(([, c]) => !covers(c)).sort();
  if (complete) return null;
  return h('div', {class: 'banner', role: 'note'},
    h('strong', {}, 'This answer is incomplete. '),
    open.length ? 'Data from these regions may be missing or outdated:' : 'The list of regions is outdated: no global node answers this router.',
    open.length > 0 && h('ul', {}, open.map(([r, c]) => h('li', {}, regionLink(r), `: ${coverageWords[c.state] ?? c.state}`, c.detail && [' (', name(plain(c.detail)), ')']))));
}
