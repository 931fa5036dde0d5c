import {action} from '../actions.js';
import {get} from '../api.js';
import {sparkline} from '../charts.js';
import {h} from '../dom.js';
import {compact, count, nanos, plural} from '../format.js';
import {href, route, state} from '../state.js';
import {actionColumn, badge, card, mono, muted, number, pager, search, table, when} from '../widgets.js';
import {stateBadge} from './task.js';

export const pauseOrResume = q => q.paused ? action('Resume', 'queue.resume', {name: q.name}) : action('Pause', 'queue.pause', {name: q.name});

export function scheduleActions(s) {
  const args = {name: s.queue, id: s.name};
  return [
    action('Run now', 'schedule.run', args, {title: `Run schedule ${s.name} now?`, text: 'This submits one extra task. The regular ticks are not affected.'}),
    s.paused ? action('Resume', 'schedule.resume', args) : action('Pause', 'schedule.pause', args),
    action('Remove', 'schedule.remove', args, {
      danger: true, title: `Remove schedule ${s.name}?`,
      text: 'It creates no more tasks until it is registered or stored again.',
      then: () => { if (route().name === 'schedule') location.hash = href('queue', {name: s.queue}); },
    }),
  ];
}

/** @type {(s: {queue: string, name: string}) => string} */
const runsOf = s => href('schedule', {queue: s.queue, name: s.name});

/**
 * lastOutcome shows the runs that are failing, or else the last one that has ended. A task can retry for days.
 * @param {Object} s a schedule
 */
function lastOutcome(s) {
  if (s.failing_runs > 0) return h('a', {href: runsOf(s)}, badge(`${plural(s.failing_runs, 'run')} failing`, 'bad'));
  return s.last_run ? h('a', {href: runsOf(s)}, stateBadge(s.last_run.state), ' ', when(s.last_run.tick)) : muted('–');
}

/** @param {Object} s a schedule */
export const nextTick = s => s.paused ? badge('paused', 'warn') : s.overdue ? badge('overdue', 'bad') : when(s.next_tick);

export const scheduleTable = (schedules, withQueue) => table(schedules, [
  ['Name', s => h('a.name', {href: runsOf(s), title: 'Show the last runs'}, s.name)],
  withQueue && ['Queue', s => h('a', {href: href('queue', {name: s.queue})}, s.queue)],
  ['Schedule', s => [mono(s.schedule), s.stored && [' ', badge('stored')]]],
  ['Last tick', s => when(s.last_tick)],
  ['Last outcome', lastOutcome],
  ['Next tick', nextTick],
  actionColumn(scheduleActions),
], {key: s => `${s.queue}\n${s.name}`, none: 'No schedules.'});

const trend = (q, line, text) => h('div.inline.trend', sparkline(q.points, line), h('span', text));

function queueTable(rows, durable, none) {
  const rate = q => q.points?.at(-1)?.succeeded;
  return table(rows, [
    ['Queue', q => [h('a.name', {href: href('queue', {name: q.name, kind: !durable && 'volatile'})}, q.name), ' ', q.paused && badge('paused', 'warn')]],
    ['Ready', q => trend(q, {of: p => p.ready, color: 'c2'}, number(q.ready))],
    ['Succeeded', q => trend(q, {of: p => p.succeeded, color: 'c1'}, rate(q) == null ? muted('–') : [compact(rate(q)), muted('/s')])],
    ['Running', q => number(q.running), 'num'],
    ['Later', q => h('span',
      {title: `${count(q.scheduled)} scheduled, ${count(q.retry)} to retry, ${count(q.waiting)} waiting for others`},
      number(q.scheduled + q.retry + q.waiting)), 'num'],
    ['Dead', q => q.dead && durable ? h('a.badge.bad', {href: href('queue', {name: q.name, state: 'dead'})}, count(q.dead)) : number(q.dead), 'num'],
    ['Oldest ready', q => q.oldest_ns ? nanos(q.oldest_ns) : muted('–'), 'num'],
    durable && actionColumn(pauseOrResume),
  ], {key: q => q.name, none});
}

export default {
  title: 'Queues',
  icon: 'layers',
  load: ({prefix, after}) => get('queues', {prefix, after}),
  view(data, {prefix}) {
    const unlisted = (data.rows ?? []).reduce((sum, q) => sum + q.schedules, 0) - (data.schedules?.length ?? 0);
    return [
      card('Durable queues', {note: `${count(data.total)} in the cluster, by name`, tools: search('prefix', 'Name begins with')},
        queueTable(data.rows, true, prefix ? 'No name begins with that.' : 'No durable queues.'), pager(data.next)),
      data.volatile && card('Volatile queues', {note: `Tasks that were submitted on ${state.status.node}`}, queueTable(data.volatile, false)),
      (data.schedules || unlisted > 0) && card('Schedules', {note: unlisted > 0 && `The queues' own pages have ${plural(unlisted, 'more schedule')}.`},
        data.schedules && scheduleTable(data.schedules, true)),
    ];
  },
};
