import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {count, nanos} from '../format.js';
import {href} from '../state.js';
import {badge, card, facts, meter, mono, muted, nodeChip, notice, stored, table, when} from '../widgets.js';

const tones = {running: 'accent', done: 'good', dead: 'bad', retry: 'warn', skipped: 'warn'};
export const stateBadge = state => badge(state, tones[state]);

export const groupProgress = m => h('div.inline',
  meter(m.total - m.pending, m.total, 'Members that have ended'),
  `${count(m.total - m.pending)} of ${count(m.total)}`,
  m.dead > 0 && badge(`${count(m.dead)} dead`, 'bad'), m.cancelled > 0 && badge(`${count(m.cancelled)} cancelled`), !m.closed && badge('open'));

/** @param {{done: number, total: number, note?: string}} p */
export const taskProgress = p => h('div.inline', meter(p.done, p.total, 'Progress'), `${count(p.done)} of ${count(p.total)}`, muted(p.note));

/**
 * sagaOf returns the name of the saga that owns a queue, if one does.
 * @param {string} queue
 * @returns {string|undefined}
 */
export const sagaOf = queue => queue.match(/^clatter\.saga\/(.+)$/s)?.[1];

/**
 * runLink links to the saga run that a task drives. Its unique key is the run's ID and a ticket, unless the ID is so
 * long that it was cut.
 * @param {Object} t a task
 */
function runLink(t) {
  const name = sagaOf(t.queue), key = t.unique_key ?? t.freed_unique_key ?? '', id = key.match(/^(.+)#[0-9a-f]{16}$/s)?.[1];
  return name && id && new Blob([key]).size < 250 && h('a', {href: href('run', {name, id})}, id);
}

export function taskActions(t) {
  const args = {name: t.queue, id: t.id};
  return [
    ['scheduled', 'retry'].includes(t.state) && action('Run now', 'task.run', args),
    t.state === 'waiting' && t.members?.closed === false && action('Close group', 'group.close', args,
      {
        title: `Close group ${t.id}?`,
        text: 'Its final task runs as soon as all members have ended. A program that is still adding members may then be refused.',
      }),
    t.state === 'dead' && (sagaOf(t.queue)
      ? h('a.button', {href: href('sagas', {name: sagaOf(t.queue), status: 'stuck'})}, 'Show the stuck runs')
      : action('Redrive', 'task.redrive', args)),
    ['ready', 'scheduled', 'retry', 'waiting', 'running'].includes(t.state) && action('Cancel', 'task.cancel', args,
      {danger: true, reason: true, title: `Cancel task ${t.id}?`, text: 'It does not start again. If it is running, the context of its handler ends.'}),
  ];
}

export default {
  title: params => `Task ${params.id ?? ''}`,
  parent: 'queues',
  load: ({queue, id}) => get('task', {queue, id}),
  tools: taskActions,
  view: t => [
    t.why && notice('accent', 'Why it waits:', t.why),
    card('Details', {}, facts([
      ['Queue', h('a', {href: href('queue', {name: t.queue})}, t.queue)],
      ['Saga run', runLink(t)],
      ['State', stateBadge(t.state)],
      ['Attempts', [count(t.attempts), t.max_attempts && ` of ${count(t.max_attempts)}`, t.lost > 0 && muted(` (${count(t.lost)} lost)`)]],
      ['Node', t.node && nodeChip(t.node)],
      ['Priority', t.priority],
      ['Submitted', when(t.submitted)], ['Started', t.started && when(t.started)], ['Finished', t.finished && when(t.finished)],
      ['Next attempt', t.next_attempt && when(t.next_attempt)],
      ['Timeout', t.timeout_ns && nanos(t.timeout_ns)],
      ['Order key', t.order_key], ['Unique key', t.unique_key], ['Freed unique key', t.freed_unique_key], ['Fair key', t.fair_key],
      ['Group', t.group_queue && h('a.mono', {href: href('task', {queue: t.group_queue, id: t.group})}, t.group)],
      ['Members', t.members && groupProgress(t.members)],
      ['Waits for', t.waits_for && mono(t.waits_for.join(', '))],
      ['Progress', t.progress && taskProgress(t.progress)],
      ['Last error', t.err],
    ])),
    h('div.split.top',
      card('Payload', {}, stored(t.payload,
        'None. A payload is kept while the task is unfinished or dead, and afterwards only with Config.KeepPayloads.')),
      card('Result', {}, stored(t.result, 'None.'))),
    t.failures && card('Failed attempts', {note: 'The last five'}, table(t.failures, [
      ['Attempt', f => f.attempt], ['When', f => when(f.at)], ['Node', f => nodeChip(f.node)], ['Error', f => f.err ?? muted('hidden'), 'wide'],
    ])),
  ],
};
