// The history of an app: its healthy machines in each region over time, and what happened to it.
import {appLink, covers, coverageWords, h, inOrder, minute, name, plural, rate, regionLink} from './dom.js';
import {poll} from './api.js';
import {appEvents, healthyOfAll, runsOf} from './appevents.js';
import {curve, eventRows, xOf} from './chart.js';
import {currentPoint} from './requests.js';
import {Timeline} from './timeline.js';

const hour = 3600e3;
const shortest = 60e3; // of the time axis
const reloadEvery = 10e3;
const height = 40; // of a curve
const narrowest = 3; // pixels of a failure or a gap
const mostNamed = 12; // apps on the overview

// watchHistory asks for the history of an app while the page is visible, and then calls draw. The
// function that it returns makes the section.
export function watchHistory(place, app, draw) {
  let past = null;
  let error = '';
  let asking = null;
  const source = {
    choose(hours) {
      source.hours = hours;
      asking?.abort();
      asking = new AbortController();
      poll(`api/v1/apps/${encodeURIComponent(app)}/history?hours=${hours}`, asking.signal, reloadEvery, answer => {
        past = viewOf(answer, hours);
        error = '';
        draw();
      }, err => {
        error = err.message;
        draw();
      });
    },
  };
  source.choose(24);
  place.signal.addEventListener('abort', () => asking.abort());
  addEventListener('resize', draw, {signal: place.signal});
  const timeline = new Timeline(source, draw, subject);
  return () => past ? timeline.draw({...past, app, error}) : error !== '' && h('p', {class: 'banner'}, 'The history cannot be read: ', name(error));
}

// viewOf prepares an answer for the timeline. A history that is shorter than the hours fills the axis.
function viewOf(answer, hours) {
  const {from_unix_ms: earliest, to_unix_ms: to, regions} = answer;
  for (const {periods, gaps} of regions) {
    const last = periods.at(-1); // it ends at the gateway's last look, by the gateway's clock
    if (last && !gaps.some(gap => gap.to_unix_ms > last.to_unix_ms)) last.to_unix_ms = Math.max(to, last.to_unix_ms);
  }
  const events = appEvents(answer);
  const starts = [answer.router_from_unix_ms, events[0]?.from, ...regions.map(r => r.periods[0]?.from_unix_ms)];
  const from = Math.max(earliest, Math.min(to - shortest, ...starts.filter(Boolean)));
  return {from, to, hours, events, answer, loaded: true, short: from > earliest};
}

const subject = {
  begins: 'when the recorded history begins',
  listName: 'Events of the app',
  empty: 'No failures, deploys or alarms were recorded.',
  tracks(axis, {answer, app}, at, ofType) {
    const events = (title, list) => list.length === 0 ? [] : [{label: h('p', {}, title), drawing: eventRows(axis, list)}];
    return [
      ...events('Problems', ofType('alarm').map(e => e.brief && !e.members ? {...e, text: e.brief} : e)),
      ...events('Changes', ofType('action')),
      ...answer.regions.flatMap(r => {
        const p = r.periods.findLast(p => includes(p, at));
        const figure = p ? healthyOfAll(p) : r.gaps.some(gap => includes(gap, at)) ? 'unknown' : '–';
        return [{
          label: h('p', {}, 'Healthy in ', name(r.region), h('strong', {class: p?.failed > 0 && 'slow'}, figure)),
          drawing: healthCurve(axis, r), words: `healthy in ${r.region}: ${figure}`,
        }, ...requestTracks(axis, app, r, answer.request_step_ms, at)];
      }),
    ];
  },
  notes({answer, from, to}) {
    const missing = Object.entries(answer.coverage).filter(([, c]) => !covers(c));
    return [
      !answer.complete && h('div', {class: 'banner', role: 'note'}, h('strong', {}, 'This history is incomplete. '),
        missing.length === 0 ? 'No global node confirms the list of regions.' : h('ul', {}, missing.map(([region, c]) =>
          h('li', {}, regionLink(region), ': ', c.state === 'refused' ? name(c.detail) : coverageWords[c.state] ?? c.state)))),
      answer.regions.length > 0 && h('p', {class: 'quiet'}, 'Dashed: all machines. Red: some failed. Hatched: not recorded.',
        answer.regions.map(r => regionNote(r, from, to)),
        answer.router_from_unix_ms > from + shortest && ` Alarms, spills and waits before ${minute(answer.router_from_unix_ms)} may be missing.`),
    ];
  },
};

const includes = (interval, at) => interval.from_unix_ms <= at && at <= interval.to_unix_ms;

// requestTracks returns the curves of a region's requests and errors, if it had any requests.
function requestTracks(axis, app, {region, requests = []}, step, at) {
  const points = [...requests, ...currentPoint(app, region, axis.to)];
  if (points.length === 0) return [];
  const point = points.findLast(p => p.at_unix_ms <= at && at - p.at_unix_ms <= 2 * step);
  return [['Requests/s', 'requests_per_second'], ['Errors/s', 'errors_per_second']].map(([title, key]) => {
    const figure = point ? rate(point[key]) : '–';
    return {
      label: h('p', {}, `${title} in `, name(region), h('strong', {}, figure)),
      drawing: curve(axis, {points, step}, key, rate), words: `${title} in ${region}: ${figure}`,
    };
  });
}

// regionNote says in words what the history of a region lacks.
function regionNote({region, gaps, thinned_until_unix_ms: thinned}, from, to) {
  const shown = gaps.filter(gap => gap.to_unix_ms > from + shortest);
  const last = shown.at(-1);
  return [
    last && ` Region ${region} has no record from ${minute(Math.max(from, last.from_unix_ms))} to ${last.to_unix_ms < to ? minute(last.to_unix_ms) : 'now'}`,
    last && (shown.length > 1 ? `, and ${plural(shown.length - 1, 'earlier gap')}.` : '.'),
    thinned > from && ` Region ${region} had too many changes to keep: some until ${minute(thinned)} may be missing.`,
  ];
}

// healthCurve draws the periods of a region as steps. The curve is broken at each gap.
function healthCurve(axis, {periods, gaps}) {
  const highest = Math.max(1, ...periods.map(p => p.all));
  const x = ms => xOf(axis, ms).toFixed(1);
  const y = n => (height - 1 - (height - 8) * n / highest).toFixed(1);
  const steps = key => run => `M${x(run[0].from_unix_ms)} ${y(run[0][key])}${run.map(p => `V${y(p[key])}H${x(p.to_unix_ms)}`).join('')}`;
  const band = (kind, from, to) => {
    const width = Math.max(narrowest, x(to) - x(from));
    return to > axis.from && h('rect', {class: kind, x: Math.min(x(from), axis.width - width), width, height});
  };
  const runs = runsOf(periods);
  return h('svg', {width: '100%', height, 'aria-hidden': 'true'},
    gaps.map(gap => band('unrecorded', gap.from_unix_ms, gap.to_unix_ms)),
    runsOf(periods, p => p.failed).map(run => band('failed', run[0].from_unix_ms, run.at(-1).to_unix_ms)),
    h('rect', {class: 'floor', y: height - 1, width: '100%', height: 1}),
    h('path', {class: 'area', d: runs.map(run => `${steps('healthy')(run)}V${height}H${x(run[0].from_unix_ms)}Z`).join('')}),
    h('path', {class: 'all', d: runs.map(steps('all')).join('')}),
    h('path', {class: 'line', d: runs.map(steps('healthy')).join('')}));
}

// watchAlarmedApps is for the overview. The function that it returns takes the time now, and links
// the apps that had an alarm or a warning in the last day.
export function watchAlarmedApps(place, draw) {
  let changes = [];
  poll('api/v1/changes?app=*&what=alarm,warning&limit=200', place.signal, 3 * reloadEvery, list => {
    changes = list.changes.filter(c => c.app).reverse();
    draw();
  }, () => {});
  return now => {
    const apps = [...new Set(changes.filter(c => c.at_unix_ms > now - 24 * hour).map(c => c.app))];
    return apps.length > 0 && h('p', {'data-key': 'alarmed'}, 'Apps with alarms or warnings in the last 24 hours: ',
      apps.slice(0, mostNamed).sort(inOrder).map((app, i) => [i > 0 && ', ', appLink(app)]), apps.length > mostNamed && ' and more', '.');
  };
}
