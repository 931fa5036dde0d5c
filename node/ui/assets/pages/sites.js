import {get} from '../api.js';
import {h} from '../dom.js';
import {count, nanos} from '../format.js';
import {href} from '../state.js';
import {badge, card, mono, muted, nodeChip, notice, pager, table, when} from '../widgets.js';

function reach(s) {
  if (s.conflict) return badge('claimed by two clusters', 'bad');
  if (s.local) return badge('this site', 'accent');
  return s.reachable ? badge('reachable', 'good') : badge('unreachable', 'bad');
}

const freshness = m => m.refused ? badge('refuses its source', 'bad')
  : !m.synced ? badge('incomplete', 'warn')
  : m.stale ? badge('stale', 'bad')
  : badge('current', 'good');

export default {
  title: 'Sites',
  icon: 'globe',
  load: ({after}) => get('sites', {after}),
  view: ({sites, problem, mirrors}) => [
    problem ? notice('bad', 'No gateway answers.', problem) : card('Sites', {note: 'As the gateways of this cluster see them, the nearest first'},
      table(sites, [
        ['Site', s => h('span.name', s.name)],
        ['State', reach],
        ['Gateways', s => (s.gateways ?? []).map(name => [nodeChip(name), ' ']), 'wide'],
        ['Round trip', s => s.reachable && !s.local ? nanos(s.rtt) : muted('–'), 'num'],
      ], {key: s => s.name, none: 'This cluster has no gateway.'})),
    card('Mirrors', {note: `${count(mirrors.total)} in this cluster, by local prefix`},
      table(mirrors.rows, [
        ['Local prefix', m => h('a.name', {href: href('keys', {prefix: m.to})}, m.to)],
        ['Site', m => m.site],
        ['Source', m => m.from ? mono(m.from) : muted('all keys')],
        ['State', freshness],
        ['Revision', m => mono(m.rev), 'num'],
        ['Source heard', m => when(m.heard), 'num'],
      ], {key: m => m.to, none: 'Nothing is mirrored.'}),
      pager(mirrors.next)),
  ],
};
