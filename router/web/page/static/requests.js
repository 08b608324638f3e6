// What the edges have counted of an app, and the warnings that name it.
import {count, h, name, number, rate, regionLink, table} from './dom.js';
import {fleet, sum} from './fleet.js';

const seconds = 60; // that the counts cover

// warningsOf returns the warnings that name an app, without the step that leads to what this view shows.
export function warningsOf(app) {
  const names = t => t.args?.app === app || t.args?.app_list?.includes(`"${app}"`);
  const leadsHere = step => step.command?.join(' ') === `firebreak explain ${app}`;
  return (fleet.head?.warnings ?? []).filter(names).map(t => ({...t, level: 'warning', steps: t.steps.filter(s => !leadsHere(s))}));
}

// currentPoint returns the requests of an app in a region as points of its curves: one, or none.
export function currentPoint(app, region, at) {
  const own = (fleet.head?.requests ?? []).filter(a => a.app === app && a.region === region);
  return own.length === 0 ? [] : [{at_unix_ms: at, requests_per_second: sum(own, 'requests') / seconds, errors_per_second: sum(own, 'errors') / seconds}];
}

// requestsOf shows each release of an app in each region.
export function requestsOf(app) {
  const rows = (fleet.head?.requests ?? []).filter(a => a.app === app).flatMap(a => a.releases.map(r => ({
    key: `${a.region} ${a.foreign} ${r.release}`,
    cells: [
      r.release ? name(r.release) : h('span', {class: 'quiet'}, 'unknown'),
      [regionLink(a.region), a.foreign && ', from outside'],
      rate(r.requests / seconds),
      `${count(r.errors)} of ${count(r.requests)}`,
    ],
  })));
  return rows.length > 0 && h('section', {class: 'counts', 'data-key': 'requests'},
    h('h2', {}, 'Requests in the last minute'),
    table('Requests by release', ['Release', 'Region', number('Requests/s'), number('Errors')], rows));
}
