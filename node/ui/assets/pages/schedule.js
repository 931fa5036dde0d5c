import {get} from '../api.js';
import {h} from '../dom.js';
import {clock, plural} from '../format.js';
import {href} from '../state.js';
import {badge, card, facts, mono, muted, table, when} from '../widgets.js';
import {nextTick, scheduleActions} from './queues.js';
import {stateBadge} from './task.js';

/**
 * @param {string} queue
 * @param {{task?: string, state: string, skipped?: number}} run
 */
function taskOf(queue, run) {
  if (!run.task) return muted('The cluster was restored from a backup, so runs may be missing here.');
  const link = h('a.mono', {href: href('task', {queue, id: run.task})}, run.task);
  return run.skipped ? [`${plural(run.skipped, 'tick')} made no task, because `, link, ' held the unique key.'] : link;
}

const runTable = (queue, runs) => card('Last runs', {
  note: [
    'At most ten, the newest first. An outcome stays here after queue ',
    h('a', {href: href('queue', {name: queue})}, queue), ' has forgotten its task.',
  ],
}, table(runs, [
  ['Tick', run => [clock(run.tick), ' ', h('span.note', when(run.tick))]],
  ['Outcome', run => [stateBadge(run.state), run.failing && [' ', badge('failing', 'bad')]]],
  ['Task', run => taskOf(queue, run), 'wide'],
], {none: 'No run has been recorded yet.'}));

export default {
  title: params => `Schedule ${params.name ?? ''}`,
  parent: 'queues',
  load: ({queue, name}) => get('schedule', {queue, name}),
  tools: ({schedule: s}) => [s.paused && badge('paused', 'warn'), scheduleActions(s)],
  view: ({schedule: s, rows}) => [
    card('Details', {}, facts([
      ['Schedule', mono(s.schedule)],
      ['Kind', s.stored ? 'Stored: the cluster ticks it' : 'Registered: a program must run it'], ['Fair key', s.fair_key],
      ['Last tick', when(s.last_tick)], ['Next tick', nextTick(s)],
    ])),
    runTable(s.queue, rows),
  ],
};
