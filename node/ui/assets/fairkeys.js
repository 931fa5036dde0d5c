// The largest fair keys, on a queue's page.
import {action} from './actions.js';
import {h} from './dom.js';
import {clip, count, nanos, plural} from './format.js';
import {href} from './state.js';
import {actionColumn, badge, card, muted, number, table, when} from './widgets.js';

/** @type {(n?: number) => string} */
export const limitText = n => n > 0 && n < 2 ** 53 ? count(n) : 'unlimited';

/** @type {(rate?: {starts: number, per_ns: number}) => string} */
export const rateText = rate => rate?.starts > 0 && rate.per_ns > 0 ? `${count(rate.starts)} per ${nanos(rate.per_ns)}` : 'unlimited';

/** @param {Object} k a key */
function keyState(k) {
  if (!k.paused && !k.full) return muted('active');
  return h('span.inline',
    k.full && badge('full', 'bad'),
    k.paused && badge(k.paused_until ? ['paused, resumes ', when(k.paused_until)] : 'paused indefinitely', 'warn'));
}

/** @param {Object} k a key */
function ownLimits({overrides: o}) {
  return o ? [
    'concurrency_per_key' in o && `concurrency ${limitText(o.concurrency_per_key)}`,
    'rate_per_key' in o && `rate ${rateText(o.rate_per_key)}`,
    'max_ready_per_key' in o && `capacity ${limitText(o.max_ready_per_key)}`,
  ].filter(Boolean).join(', ') : muted('–');
}

// The link changes the list of tasks, which may be out of sight.
const showTasks = () => document.querySelector('.card.tasks')?.scrollIntoView();

/** @param {Object} q the queue */
export function fairKeyCard({name, fair_keys: list}) {
  if (!list?.total) return null;
  const note = list.total > list.keys.length ? `The ${list.keys.length} largest of ${plural(list.total, 'key')}` : 'The largest first';
  return card('Fair keys', {note}, table(list.keys, [
    ['Key', k => h('a.mono', {href: href('queue', {name, text: k.key}), title: 'Show its tasks', onclick: showTasks}, clip(k.key, 80))],
    ['State', keyState, 'plain'],
    ['Unstarted', k => number(k.unstarted), 'num'],
    ['Running', k => number(k.running), 'num'],
    ['Dead', k => number(k.dead), 'num'],
    ['Own limits', ownLimits, 'wide'],
    actionColumn(k => k.paused ? action('Resume', 'fairkey.resume', {name, id: k.key}) : action('Pause', 'fairkey.pause', {name, id: k.key})),
  ], {key: k => k.key}));
}
