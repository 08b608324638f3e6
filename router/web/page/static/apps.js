// The list of apps.
import {appLink, count, gaps, h, name, number, regionLink, state, table} from './dom.js';
import {get} from './api.js';

const maxRows = 200;

export async function apps(place) {
  const text = new URLSearchParams(location.search).get('name') ?? '';
  try {
    for (;;) {
      const ask = `api/v1/apps?limit=${maxRows}&name=${encodeURIComponent(text)}`, a = await get(ask, place.signal);
      const lost = a.complete ? {apps: []} : await get(`${ask}&lost=true`, place.signal);
      place.heard();
      place.show('Apps',
        h('h1', {}, text ? ['Apps matching ', h('q', {}, name(text))] : 'Apps'),
        gaps(a.coverage, a.complete),
        lost.apps.length > 0 && [h('h2', {}, state('down', 'Apps that run only in unreachable regions')), list('Unreachable apps', lost), h('h2', {}, 'All')],
        a.apps.length === 0 ? h('p', {}, 'No apps found. ', text && h('a', {href: `machine?id=${encodeURIComponent(text)}`}, 'Search for a machine with this ID'))
          : list('Apps', a));
      await new Promise(done => setTimeout(done, 5000));
      if (place.signal.aborted) return;
    }
  } catch (err) {
    if (!place.signal.aborted) place.fail(err);
  }
}

const list = (caption, a) => [
  table(caption, ['App', 'Regions', number('Machines, at least')], a.apps.map(one => ({key: one.app, cells: [
    appLink(one.app), Object.keys(one.at_least).map((r, i) => [i > 0 && ', ', regionLink(r)]), count(Object.values(one.at_least).reduce((x, y) => x + y, 0))]}))),
  a.more && h('p', {class: 'quiet'}, 'There are more apps. Search for part of a name to narrow the list.'),
];
