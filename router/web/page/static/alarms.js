// Alarms, in the order of the router: what is wrong, since when, and the steps that end it.
import {h, minute, name, plural, span} from './dom.js';
import {fleet, placeLink} from './fleet.js';

const unfolded = 3; // alarms that are shown in full; the others open on request
const mostPlaces = 6;

// severityWord is a severity as people read it. The word "warning" is for a problem that is no alarm.
export const severityWord = severity => ({warning: 'major', notice: 'minor'})[severity] ?? severity;

// badge is a severity as a word, in its colour.
export const badge = (severity, text = severityWord(severity)) => h('span', {class: `badge ${severity}`}, text);

// alarms shows a list.
export function alarms(list) {
  return list.length > 0 && h('section', {class: 'alarms', 'aria-label': 'Alarms and warnings', 'data-key': 'alarms'},
    list.map((t, i) => i < unfolded ? card(t) : folded(t)));
}

// alarmsAndWarnings has the warnings after the alarms, or first if all alarms can wait. Each has its level as a word.
export function alarmsAndWarnings() {
  const all = fleet.alarms.map(t => ({...t, level: severityWord(t.severity)}));
  const warnings = (fleet.head.warnings ?? []).map(t => ({...t, level: 'warning'}));
  return all.every(t => t.level === 'minor') ? [...warnings, ...all] : [...all, ...warnings];
}

// alarmsAt shows the alarms and warnings that name a place, also those that follow from another. It adds
// those with the given ids.
export function alarmsAt(matches, ids = []) {
  const here = t => t.where.some(matches);
  return alarms(alarmsAndWarnings().filter(t => here(t) || t.effects?.some(here) || ids.includes(t.id)));
}

const card = t => h('article', {class: `alarm ${t.severity}`, 'data-key': t.id},
  h('header', {}, badge(t.severity, t.level), h('h2', {}, name(t.title))), body(t));

const folded = t => h('details', {class: `alarm ${t.severity}`, 'data-key': t.id},
  h('summary', {}, badge(t.severity, t.level), ' ', h('h2', {}, name(t.title))), body(t));

const body = t => [
  h('p', {class: 'where'}, since(t), places(t.where)),
  h('p', {}, name(t.text)),
  steps(t.steps),
  t.effects?.length > 0 && h('details', {class: 'effects'},
    h('summary', {}, `${plural(t.effects.length, 'other alarm')} caused by this one`),
    h('ul', {}, t.effects.map(e => h('li', {'data-key': e.id},
      h('p', {}, badge(e.severity), ' ', h('strong', {}, name(e.title))), h('p', {}, name(e.text)), steps(e.steps))))),
];

const since = t => t.since_unix_ms > 0 && `Since ${minute(t.since_unix_ms)} UTC, for ${span(fleet.head.at_unix_ms - t.since_unix_ms)} · `;

const places = where => [where.slice(0, mostPlaces).map((w, i) => [i > 0 && ', ', placeLink(w)]),
  where.length > mostPlaces && ` and ${where.length - mostPlaces} more`];

function steps(all) {
  const safe = all.filter(s => !s.destroys), destructive = all.filter(s => s.destroys);
  return [
    safe.length > 0 && h('ul', {class: 'steps'}, safe.map(step)),
    destructive.length > 0 && h('div', {class: 'danger'}, h('strong', {}, 'Only if you are sure'), h('ul', {}, destructive.map(step))),
    all.some(s => /docs\/\S+\.md/.test(s.text)) && h('p', {class: 'quiet'}, 'The package installs the manual (docs/) in /usr/share/doc/firebreak/docs/.'),
  ];
}

// step has a button to copy its command, unless that destroys something.
function step(s) {
  const line = s.command?.map(shellWord).join(' ');
  return h('li', {}, name(s.text), line && ':',
    (line || s.host) && h('div', {class: 'command'},
      line && h('code', {}, name(line)),
      line && !s.destroys && h('button', {class: 'copy', type: 'button', 'aria-label': `Copy ${line}`, onclick: e => copy(e.target, line)}, 'Copy'),
      s.host && h('span', {class: 'quiet'}, 'on the host of ', placeLink(s.host))));
}

// shellWord quotes a word as fleet.Command does.
export const shellWord = word => /^[\w.:/@%+=,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

// copy selects the command where the browser gives the page no clipboard, as over plain HTTP.
async function copy(button, line) {
  let done = 'Copied';
  try {
    await navigator.clipboard.writeText(line);
  } catch {
    getSelection().selectAllChildren(button.previousSibling);
    done = 'Selected';
  }
  button.textContent = done;
  button.ariaLabel = `${done} ${line}`;
}
