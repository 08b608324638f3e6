// The overview: one sentence, the picture of the fleet, the alarms, what happened lately, and then the processes.
import {appLink, count, h, minute, moment, name, nodeLink, plural, regionLink, span} from './dom.js';
import {follow} from './api.js';
import {watchAlarmedApps} from './apphistory.js';
import {someEdges} from './edges.js';
import {fleet, placeLink, watchFleet} from './fleet.js';
import {History} from './history.js';
import {picture} from './picture.js';
import {toneOf} from './plot.js';
import {tiles} from './region.js';
import {icon, tones} from './shapes.js';
import {Timeline} from './timeline.js';
import {alarms, alarmsAndWarnings} from './alarms.js';

const mostChanges = 50;
const leastWidth = 320; // of the picture; a narrower window scales it down

export function overview(place) {
  let changes = [], apps = []; // the newest first
  const again = watchFleet(place, () => {
    const past = history.view();
    const wrong = alarmsAndWarnings();
    place.show(wrong[0]?.title ?? '', headline(wrong[0], past.events), picture(fleet.picture, contentWidth()), alarms(wrong),
      fleet.head.runway?.global_down && runway(), timeline.draw(past), alarmedApps(past.to),
      h('div', {class: 'two', 'data-key': 'between'}, center(), someEdges()),
      h('div', {class: 'two', 'data-key': 'lists'}, recent('What changed', changes), recent('Apps added or removed', apps)));
  });
  const history = new History(place.signal, again), timeline = new Timeline(history, again);
  const alarmedApps = watchAlarmedApps(place, again);
  addEventListener('resize', again, {signal: place.signal});
  follow('api/v1/changes/watch', place.signal, () => { changes = []; apps = []; }, ({change}) => {
    if (History.kinds.includes(change.what)) return history.reloadSoon();
    const list = change.what === 'app' ? apps : changes;
    const same = list.findIndex(c => c.what !== 'apps' && ['what', 'region', 'name', 'text'].every(key => c[key] === change[key]));
    const [earlier] = same < 0 ? [] : list.splice(same, 1); // repeats must not push out other changes
    list.unshift({...change, times: (earlier?.times ?? 0) + 1, first: earlier?.first ?? change.at_unix_ms});
    list.length = Math.min(list.length, mostChanges);
    again();
  }, () => {});
}

function contentWidth() {
  const main = document.getElementById('main');
  return Math.max(leastWidth, main.clientWidth - 2 * parseFloat(getComputedStyle(main).paddingLeft));
}

// headline is the sentence that 'firebreak status' prints first too. first is the alarm or warning that it names.
// Without one, it adds when the last alarm or warning ended.
function headline(first, events) {
  const plot = first && fleet.picture.regions.find(p => p.causes[0]?.id === first.id);
  const tone = !first ? 'green' : plot && toneOf(plot) === 'red' ? 'red' : tones[first.level];
  const last = !first && events.filter(e => e.end === 'over').sort((a, b) => b.to - a.to)[0];
  return h('div', {class: 'headline', 'data-key': 'headline'},
    h('svg', {viewBox: '-12 -12 24 24', 'aria-hidden': 'true'}, icon(0, 0, first?.level ?? 'ok', 20, tone)),
    h('h1', {'aria-live': 'polite', class: fleet.head.headline.length > 70 && 'long'}, name(fleet.head.headline)),
    last && h('p', {class: 'quiet'}, `The last ${last.label ?? 'alarm'} cleared at ${minute(last.to)} UTC.`));
}

// center is what lies between the regions.
function center() {
  const all = fleet.nodes.get('') ?? [], r = fleet.head.router;
  return h('section', {'aria-labelledby': 'center'},
    h('h2', {id: 'center'}, 'Global nodes and routers'),
    h('div', {class: 'plot'},
      h('h3', {}, 'Global nodes'), tiles(all.filter(n => n.role === 'global')),
      h('h3', {}, 'Routers'), tiles(all.filter(n => n.role === 'router')),
      h('p', {class: 'quiet'}, r.directory_age_ms < 0 ? 'No global node has answered this router since it started.' : `This router’s list of apps and regions is ${span(r.directory_age_ms)} old.`,
        ` It has ${plural(r.watches, 'watch', 'watches')}.`),
      fleet.head.runway && !fleet.head.runway.global_down && runway()));
}

// runway says how long the fleet runs on without a global node, which renews the certificates.
function runway() {
  const {ends_unix_ms: ends, process, global_down: down} = fleet.head.runway, left = span(ends - fleet.head.at_unix_ms);
  return h('p', {class: down ? 'runway' : 'quiet', 'data-key': 'runway'},
    down ? `No global node answers. The fleet can keep running for ${left}` : `With all global nodes down, the fleet would keep running for ${left}`,
    ': the certificate of ', placeLink(process), ` expires first, at ${minute(ends)} UTC.`);
}

const roleOf = c => fleet.nodes.get('')?.find(n => n.name === c.name)?.role;

const subjects = {
  app: c => ['App ', appLink(c.name), ' ', c.text, ' ', regionLink(c.region)],
  spill: c => subjects.app(c),
  apps: c => h('details', {}, h('summary', {}, name(c.text)), c.apps.map((a, i) => [i > 0 && ', ', appLink(a)])),
  region: c => ['Region ', regionLink(c.region), ' ', c.text],
  node: c => [c.region || roleOf(c) ? nodeLink(c.region, c.name, roleOf(c)) : name(c.name), ' ', c.text],
};

function recent(title, changes) {
  const id = title.split(' ')[0].toLowerCase();
  return h('section', {'aria-labelledby': id},
    h('h2', {id}, title),
    changes.length === 0 ? h('p', {class: 'quiet'}, 'No recent changes.')
      : h('ol', {class: 'changes', tabindex: 0, 'aria-labelledby': id}, changes.map(c => h('li', {'data-key': c.number, class: c.good ? '' : 'bad'},
        moment(c.at_unix_ms), h('span', {}, subjects[c.what]?.(c) ?? c.text, c.times > 1 && ` (${count(c.times)} times since ${minute(c.first)})`)))));
}
