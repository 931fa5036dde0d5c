import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {age, clip, count, nanos} from '../format.js';
import {href, isHiddenLock} from '../state.js';
import {waitGraph} from '../waitgraph.js';
import {actionColumn, badge, card, mono, muted, nodeChip, pager, search, table, tabs} from '../widgets.js';

/**
 * revoke names the holds that the page has loaded, so that it cannot hit a later one.
 * @param {Object} l a lock
 */
export function revoke({name, holding, holders, holds}) {
  if (!holding || isHiddenLock(name)) return null;
  const names = holders.slice(0, 3).map(o => h('div', nodeChip(o.node), ' ', muted(clip(o.label ?? '', 200))));
  const readers = holds.length < holding ? `Each of the first ${count(holds.length)} readers` : 'Each reader';
  return action('Revoke', 'lock.revoke', {name, holds}, {
    danger: true, reason: true, title: `Revoke ${name}?`,
    text: `${holders[0].reading ? readers : 'This holder'} is asked to release the lock, and its context ends a second later. ` +
      'The lock passes on when it is released or its lease ends.',
    details: [['Held by', [names, holding > 3 && muted(`+${count(holding - 3)}`)]]],
  });
}

export const ownerFlags = o => [
  o.reading && badge('read'),
  o.retained && badge('retained'),
  o.permits > 0 && badge(`× ${o.permits}`),
  o.ending && badge('revoked', 'warn'),
];

// inOrder lists the first of those who wait, with their places.
export const inOrder = (owners, total) => !total ? muted('–') : h('ol.order',
  owners.map(o => h('li', {title: o.label}, nodeChip(o.node))), total > owners.length && h('li.more', `+${count(total - owners.length)}`));

function holders(l) {
  if (!l.holding) return muted(l.delay_ns ? `lock delay, ${nanos(l.delay_ns)} left` : 'free');
  const shown = l.holders.slice(0, 3);
  return h('div.inline', shown.map(o => [nodeChip(o.node), l.holding === 1 && h('span.muted.wrapped', o.label), ownerFlags(o)]),
    l.holding > 3 && muted(`+${count(l.holding - 3)}`));
}

const SHARD_PREFIX = 'clatter.shard/';

/**
 * Explains the number of names in use, which includes the locks of shards although the list leaves them out.
 * @param {{total?: number, rows?: object[], next?: string, hidden?: boolean}} data
 * @param {{prefix?: string, after?: string}} params
 * @returns {string|Array} the note of the list
 */
function inUse({total, rows, next, hidden}, {prefix, after}) {
  if (!hidden) return `${count(total)} in use, by name`;
  const link = text => h('a', {href: href('locks', {prefix: SHARD_PREFIX})}, text), listed = rows?.length ?? 0;
  if (prefix || after || next || !(total > listed)) {
    return [`${count(total)} in use, including `, link('those of shards'), ', which are not listed'];
  }
  return [`${count(listed)} in use, by name, and `, link(`${count(total - listed)} for shards`)];
}

export default {
  title: 'Locks',
  icon: 'lock',
  load: ({kind, prefix, after}) => get('locks', {kind, prefix, after}),
  view: (data, {kind, prefix, after}) => [
    tabs('kind', [['', 'Locks'], ['semaphore', 'Semaphores']]),
    card('Wait graph', {note: 'The longest queues. A number is a place in the queue.'}, waitGraph(data.contended ?? [], kind)),
    card('Held or waited for', {note: inUse(data, {prefix, after}), tools: search('prefix', 'Name begins with')},
      table(data.rows, [
        ['Name', l => isHiddenLock(l.name) ? h('span.name', l.name) : h('a.name', {href: href('lock', {name: l.name, kind})}, l.name)],
        ['Holder', holders],
        kind ? ['Permits', l => count(l.permits), 'num'] : ['Token', l => mono(l.holders?.[0]?.token), 'num'],
        ['Held for', l => l.holders?.[0] && age(l.holders[0].since), 'num'],
        ['Waiters, in order', l => inOrder(l.waiters, l.waiting)],
        ['Mean wait', l => l.usage.waits ? nanos(l.usage.waited_ns / l.usage.waits) : muted('–'), 'num'],
        !kind && actionColumn(revoke),
      ], {key: l => l.name, none: prefix ? 'No name in use begins with that.' : 'Nothing is held.'}),
      pager(data.next)),
  ],
};
