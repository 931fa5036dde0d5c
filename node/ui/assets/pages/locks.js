import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {age, count, nanos} from '../format.js';
import {href} from '../state.js';
import {waitGraph} from '../waitgraph.js';
import {actionColumn, badge, card, mono, muted, nodeChip, pager, search, table, tabs} from '../widgets.js';

export const revoke = l => l.holding > 0 && action('Revoke', 'lock.revoke', {name: l.name}, {
  danger: true, reason: true, title: `Revoke ${l.name}?`,
  text: 'Whoever holds the lock when you confirm is asked to release it, and its context ends a second later. ' +
    'The lock passes on when it is released or its lease ends.',
});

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
  return h('div.inline', shown.map(o => [nodeChip(o.node), l.holding === 1 && muted(o.label), ownerFlags(o)]),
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
        ['Name', l => h('a.name', {href: href('lock', {name: l.name, kind})}, l.name)],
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
