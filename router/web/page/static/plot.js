// One region of the picture: in full, or as a small tile.
import {count, h, plural, span} from './dom.js';
import {fleet} from './fleet.js';
import {at, icon, link, marks, measure, text, tones, wrap} from './shapes.js';

export const tileHeight = 50;
const pad = 16, head = 54, requestsHeight = 58, flowHeight = 84, lineHeight = 26, foot = 34;
const mostCauses = 2;

const conditions = {
  ok: 'OK', down: 'Not answering', unknown: 'No answer yet', failing: 'Requests fail', held: 'Changes held',
  stale: 'May be stale', closed: 'Path closed', drained: 'Drained', spills: 'Traffic spills',
};
const levels = {critical: 'Critical alarm', major: 'Major alarm', minor: 'Minor alarm', warning: 'Warning'};

const wordsOf = p => conditions[p.condition] ?? levels[p.level];
const iconOf = p => ({failing: 'critical', stale: p.level || 'unknown', problem: p.level})[p.condition] ?? p.condition;
export const toneOf = p => p.condition === 'failing' ? 'red' : tones[p.level] ?? {ok: 'green', drained: 'blue'}[p.condition] ?? 'grey';
const requestsOf = p => fleet.regions.get(p.region)?.requests;

// tally says how many processes are up.
export function tally({up, all, marks: list}, noun) {
  if (all === 0) return `no ${noun}s`;
  return up === all || list.every(m => m.state === 'unknown') ? plural(all, noun) : `${count(up)} of ${plural(all, noun)} up`;
}

const closedTo = p => `Closed to ${p.closed_to}`;

function requestWords({sent, failed}) {
  if (sent === 0) return 'No requests';
  return failed > 0 ? `${count(failed)} of ${plural(sent, 'request')} fail` : `${plural(sent, 'request')}, none fail`;
}

function contents(p) {
  const r = fleet.regions.get(p.region);
  if (!r?.gateway) return 'no answer since this router started';
  return `${plural(r.machines, 'machine')} of ${plural(r.apps, 'app')}${r.answers ? '' : ', last known'}`;
}

// regionLink leads to the region's page, which begins with its alarms and warnings.
function regionLink(p, ...shapes) {
  const requests = requestsOf(p);
  const label = [`Region ${p.region}: ${wordsOf(p)}`, requests && requestWords(requests), ...p.causes.map(c => `${levels[c.level]}: ${c.title}`),
    p.closed_to && closedTo(p), `${tally(p.edges, 'edge')}, ${tally(p.hosts, 'host')}, ${contents(p)}`];
  return link(`region/${encodeURIComponent(p.region)}`, `${label.filter(Boolean).join('. ')}.`, {class: 'whole'}, shapes);
}

const frame = (box, ...shapes) =>
  at(box.x, box.y, {class: `region ${toneOf(box.plot)} is-${box.plot.condition}`, 'data-key': box.plot.region}, shapes);

// findings are the lines that say what is wrong. They do not repeat the heading.
function findings(p, width) {
  const lines = (words, which, tone) => wrap(words, width - 2 * pad - 24, 13).map((part, i) => ({words: part, icon: i === 0 && which, tone}));
  const causes = p.causes.filter(c => c.title !== wordsOf(p));
  return [
    causes.slice(0, mostCauses).map(c => lines(c.title, c.level, tones[c.level])),
    causes.length > mostCauses ? lines(`and ${count(causes.length - mostCauses)} more`) : [],
    p.closed_to ? lines(closedTo(p), 'closed', 'red') : [],
    p.drained && p.condition !== 'drained' ? lines(conditions.drained, 'drained', 'blue') : [],
  ].flat(2);
}

// heightOf returns the height that regions need side by side, each so wide.
export function heightOf(plots, width) {
  const lines = Math.max(...plots.map(p => findings(p, width).length + p.apps.length + (p.more_apps > 0)));
  return head + (plots.some(requestsOf) ? requestsHeight : 0) + flowHeight + lines * lineHeight + (lines > 0 ? 6 : 0) + foot;
}

export function card(box) {
  const {plot: p, width, height} = box, requests = requestsOf(p), lines = findings(p, width);
  const flowY = head + (box.row.some(b => requestsOf(b.plot)) ? requestsHeight : 0);
  const lineY = i => flowY + flowHeight + (i + 0.5) * lineHeight;
  return frame(box,
    regionLink(p,
      h('rect', {class: 'ground', width, height, rx: 10}),
      p.condition === 'down' && h('rect', {y: head, width, height: flowY + flowHeight - head - 4, fill: 'url(#dead)'}),
      heading(p, width),
      requests && at(pad, head, {class: 'requests'}, meter(p, requests, width - 2 * pad)),
      at(pad, flowY, {}, flow(p, width - 2 * pad)),
      lines.map((line, i) => [line.icon && icon(pad + 8, lineY(i), line.icon, 15, line.tone),
        text(pad + 24, lineY(i) - (line.icon ? 0 : 5), line.words, {room: width - 2 * pad - 24, kind: 'finding'})]),
      p.more_apps > 0 && text(pad, lineY(lines.length + p.apps.length), `and ${plural(p.more_apps, 'more app')}`, {kind: 'faint'}),
      text(pad, height - foot / 2 - 2, contents(p), {size: 12, room: width - 2 * pad, kind: 'faint contents'}),
      h('rect', {class: 'border', width, height, rx: 10})),
    p.apps.map((app, i) => at(pad, lineY(lines.length + i), {'data-key': `app ${app.app}`}, appLine(p, app, width - 2 * pad))));
}

function heading(p, width) {
  const words = wordsOf(p), left = pad + 34;
  return h('g', {class: 'heading'},
    h('path', {class: 'band', d: `M0 ${head}V10q0-10 10-10H${width - 10}q10 0 10 10V${head}z`}),
    icon(pad + 12, head / 2, iconOf(p), 24),
    text(left, head / 2, p.region, {size: 21, bold: true, room: width - left - pad - 10 - measure(words, 13, true), kind: 'name'}),
    text(width - pad, head / 2, words, {bold: true, anchor: 'end', kind: 'condition'}));
}

// meter shows the counted requests, the failed ones hatched.
function meter(p, requests, width) {
  const words = requestWords(requests), period = `in ${span(requests.window_ms)}`, bold = p.condition === 'failing';
  const failed = requests.failed && Math.max(4, width * Math.min(1, requests.failed / requests.sent));
  return [
    text(0, 24, words, {size: 15, bold, room: width, kind: bold && 'loud'}),
    measure(words, 15, bold) + measure(period, 12) + 8 < width && text(width, 25, period, {size: 12, anchor: 'end', kind: 'faint'}),
    h('rect', {class: requests.sent ? 'served' : 'idle', y: 40, width, height: 12, rx: 3}),
    failed > 0 && h('rect', {y: 40, width: failed, height: 12, rx: 3, fill: 'url(#failed)'}),
  ];
}

// flow shows the edges on the left, the hosts on the right, and the way from the ones to the others.
function flow(p, width) {
  const y = 32, hostsX = Math.round(Math.max(0.42 * width, measure(tally(p.edges, 'edge'), 12) + 12));
  const edges = marks(0, y, 'edge', p.edges.marks, p.edges.all * 32 > hostsX - 30 ? 18 : 24, hostsX - 26);
  const hosts = p.hosts.marks, room = width - hostsX;
  const size = [26, 20].find(s => hosts.length * s * 1.1 <= room) ?? 14, perRow = Math.floor(room / (size * 1.1));
  const rows = hosts.length > perRow ? [hosts.slice(0, perRow), hosts.slice(perRow)] : [hosts];
  const from = edges.width + 4, to = hostsX - 6;
  return [
    edges.shapes,
    p.edges.all > 0 && h('g', {class: 'way'}, h('path', {d: `M${from} ${y}H${to}`}), h('path', {d: `M${to - 7} ${y - 6}l7 6l-7 6`})),
    rows.map((row, i) => marks(hostsX, y + 18 * (i - (rows.length - 1) / 2), 'host', row, size, room).shapes),
    text(2, y + 32, tally(p.edges, 'edge'), {size: 12, kind: 'tally'}),
    text(hostsX + 3, y + 32, tally(p.hosts, 'host'), {size: 12, room: width - hostsX, kind: 'tally'}),
  ];
}

function appLine(p, app, width) {
  const tone = !app.level ? 'blue' : app.level === p.level ? toneOf(p) : tones[app.level];
  const nameWidth = Math.min(measure(app.app, 13, true), Math.max(0.35 * width, width - 24 - measure(app.note, 12)));
  return link(`app/${encodeURIComponent(app.app)}`, `App ${app.app} in ${p.region}: ${app.note}`, {class: `app ${tone}`},
    h('rect', {y: -11, width, height: 23, rx: 5}),
    text(8, 0, app.app, {bold: true, room: nameWidth + 1}),
    text(width - 8, 0, app.note, {size: 12, anchor: 'end', room: width - 23 - nameWidth}));
}

export function tile(box) {
  const {plot: p, width, height} = box;
  const edges = marks(9, 36, 'edge', p.edges.marks, 9, 36);
  return frame(box, regionLink(p,
    h('rect', {class: 'ground small', width, height, rx: 7}),
    h('g', {class: 'heading'},
      p.condition !== 'ok' && h('rect', {class: 'band', width, height, rx: 7}),
      icon(17, 17, iconOf(p), 14),
      text(30, 17, p.region, {size: 14, bold: true, room: width - (p.closed_to ? 56 : 36), kind: 'name'}),
      p.closed_to && icon(width - 15, 17, 'closed', 14, 'red'),
      p.condition !== 'ok' && text(10, 36, wordsOf(p), {size: 12, room: width - 16, kind: 'condition'})),
    p.condition === 'ok' && [edges.shapes, marks(13 + edges.width, 36, 'host', p.hosts.marks, 9, width - 22 - edges.width).shapes],
    h('rect', {class: 'border', width, height, rx: 7})));
}
