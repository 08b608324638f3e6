// What the edges have counted of an app, and the warnings that name it.
import {count, h, name, number, rate, regionLink, table} from './dom.js';
import {fleet} from './fleet.js';

const seconds = 60; // that the counts cover

// warningsOf returns the warnings that name an app, without the step that leads to what this view shows.
export function warningsOf(app) {
  const names = t => t.args?.app === app || t.args?.app_list?.includes(`"${app}"`);
  const leadsHere = step => step.command?.join(' ') === `firebreak explain ${app}`;
  return (fleet.head?.warnings ?? []).filter(names).map(t => ({...t, level: 'warning', steps: t.steps.filter(s => !leadsHere(s))}));
}

export function requestsOf(app) {
  const rows = (fleet.head?.requests ?? []).filter(a => a.app === app).flatMap(a => a.releases.map(r => ({
    key: `${a.region} ${a.foreign} ${r.release}`,
    cells: [
      r.release ? name(r.release) : h('span', {class: 'quiet'}, 'unknown'),
      [regionLink(a.region), a.foreign && ', from outside'],
      number(rate(r.requests / seconds)),
      number(`${count(r.errors)} of ${count(r.requests)}`),
    ],
  })));
  return rows.length > 0 && h('section', {class: 'counts', 'data-key': 'requests'},
    h('h2', {}, 'Requests in the last minute'),
    table('Requests by release', ['Release', 'Region', 'Requests/s', 'Errors'], rows));
}
