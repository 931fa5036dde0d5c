import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {fairKeyCard, limitText, rateText} from '../fairkeys.js';
import {count, nanos, plural} from '../format.js';
import {heatmap} from '../heatmap.js';
import {queueCharts} from '../queuecharts.js';
import {href, state} from '../state.js';
import {errorCard} from '../taskerrors.js';
import {taskList} from '../tasklist.js';
import {filterOf, hasTexts, refreshRows, statesOf} from '../tasksearch.js';
import {actionColumn, badge, card, facts, muted, nodeChip, number, stats, table, when} from '../widgets.js';
import {pauseOrResume, scheduleTable} from './queues.js';
import {groupProgress, sagaOf, taskActions} from './task.js';

// The matrix asks every node and waits for those that have failed, so it loads beside the page.
let steals = {};

function loadSteals(name) {
  if (steals.name !== name) steals = {name, due: 0};
  const mine = steals;
  if (performance.now() >= mine.due) {
    mine.due = Infinity;
    get('steals', {name}).then(matrix => { mine.matrix = matrix; }, () => { /* the last matrix stays */ })
      .finally(() => { mine.due = performance.now() + 2000; state.render(); });
  }
}

const figures = q => stats([
  ['Ready', count(q.ready), q.oldest_ns ? `the oldest for ${nanos(q.oldest_ns)}` : 'none is waiting'],
  ['Running', count(q.running), q.nodes && `${plural(q.nodes.length, 'node')} with workers`, q.nodes?.length === 0 && q.ready > 0 && 'warn'],
  ['Later', count(q.scheduled + q.retry + q.waiting), `${count(q.retry)} to retry` + (q.throttled ? `, ${count(q.throttled)} throttled` : '')],
  ['Succeeded', count(q.succeeded), 'in total'],
  ['Dead letters', count(q.dead), `${count(q.failed)} failed in total`, q.dead > 0 && 'bad'],
]);

function settings({settings: s, undecodable}) {
  const marked = (name, text) => [text, s.overridden?.[name] && [' ', badge('overridden', 'warn')]];
  return s && facts([
    ['Concurrency', marked('concurrency', limitText(s.concurrency))],
    ['Concurrency per key', marked('concurrency_per_key', limitText(s.concurrency_per_key))],
    ['Rate', marked('rate', rateText({starts: s.rate_starts, per_ns: s.rate_per_ns}))],
    ['Rate per key', marked('rate_per_key', rateText(s.rate_per_key))],
    ['Capacity', s.max_ready > 0 && limitText(s.max_ready)],
    ['Capacity per key', marked('max_ready_per_key', limitText(s.max_ready_per_key))],
    ['Max attempts', s.max_attempts > 0 && count(s.max_attempts)], ['Timeout', s.timeout_ns > 0 && nanos(s.timeout_ns)],
    ['Retention', s.retention_ns > 0 && nanos(s.retention_ns)], ['Dead letters kept', s.dead_retention_ns > 0 && nanos(s.dead_retention_ns)],
    ['Undecodable', undecodable > 0 && badge(count(undecodable), 'bad')],
  ]);
}

const limitTools = q => [
  action('Change limits', 'queue.override', {name: q.name}, {
    title: `Override the limits of ${q.name}`,
    text: 'They apply at once and outlast restarts and deploys, until you reset them. An empty field stays as it is, and "unlimited" lifts a limit.',
    fields: [
      ['concurrency', 'Concurrency'], ['concurrency_per_key', 'Concurrency per fair key'],
      ['rate', 'Rate', 'such as 10/s or 100/5m'], ['burst', 'Burst of the rate'],
      ['rate_per_key', 'Rate per fair key'], ['burst_per_key', 'Burst per fair key'], ['max_ready_per_key', 'Capacity per fair key'],
    ],
  }),
  q.settings.overridden && action('Reset', 'queue.reset', {name: q.name},
    {title: `Reset the limits of ${q.name}?`, text: 'The values that the programs configure apply again.'}),
];

const groupList = q => card('Groups', {note: `${count(q.groups)} unfinished, the oldest first`}, table(q.finals, [
  ['Final task', t => h('a.mono', {href: href('task', {queue: q.name, id: t.id})}, t.id)],
  ['Key', t => t.unique_key ?? muted('–')],
  ['Members', t => groupProgress(t.members), 'wide'],
  ['Last change', t => when(t.members.active)],
  actionColumn(taskActions),
], {key: t => t.id}));

/**
 * loadTasks reads the list of a tab. A search has its own rows, which it only refreshes.
 * @param {Object} q the queue
 * @param {Object<string, string>} params
 * @returns {Promise<Object>} the list, with the filter that it was read for
 */
async function loadTasks(q, params) {
  const filter = filterOf(params), {after, order = 'newest'} = params;
  if (hasTexts(filter)) {
    await refreshRows();
    return {filter};
  }

  // A list of a state that no task has would read the whole queue.
  const listedAs = {scheduled: q.scheduled + q.retry};
  const tasks = listedAs[filter.state] ?? q[filter.state];
  if (q.volatile || tasks === 0) return {filter};
  const request = {queue: q.name, state: statesOf(filter.state), after, order};
  return {filter, ...await get('tasks', request).catch(error => ({error}))};
}

function stealCard() {
  const matrix = steals.matrix && heatmap(steals.matrix);
  return matrix && card('Steal matrix', {note: 'Tasks that each node has taken from another'}, matrix);
}

/** @param {Object} q the queue */
const workerCard = q => card('Workers', {note: 'A node claims tasks ahead, so these numbers can exceed its workers.'}, table(q.nodes, [
  ['Node', n => nodeChip(n.node)],
  ['Claimed', n => number(n.running), 'num'],
  ['Can claim ahead', n => number(n.wants), 'num'],
], {key: n => n.node, none: 'No node works on this queue.'}));

export default {
  title: params => params.name ?? 'Queue',
  parent: 'queues',
  async load(params) {
    loadSteals(params.name);
    const queue = await get('queue', {name: params.name, kind: params.kind});
    return {queue, tasks: await loadTasks(queue, params), stale: queue.stale};
  },
  tools: ({queue: q}) => q.volatile ? badge(`volatile, submitted on ${state.status.node}`) : [
    sagaOf(q.name) && h('a.button', {href: href('sagas', {name: sagaOf(q.name)})}, 'Show the runs'),
    q.paused && badge('paused', 'warn'), q.settings?.overridden && badge('limits overridden', 'warn'), pauseOrResume(q),
    action('Delete', 'queue.delete', {name: q.name}, {
      danger: true, type: q.name, title: `Delete queue ${q.name}?`, then: () => { location.hash = href('queues'); },
      text: 'Its finished tasks, counts and settings are deleted for good. This fails while it has workers, schedules, dead letters or unfinished tasks.',
    }),
  ],
  view: ({queue: q, tasks}) => [
    figures(q),
    !q.volatile && [errorCard(q), taskList(q, tasks)],
    q.finals && groupList(q),
    q.crons?.length > 0 && card('Schedules', {
      note: q.schedules > q.crons.length && `The first ${count(q.crons.length)} of ${count(q.schedules)}. 'clatter schedules list' shows all.`,
    }, scheduleTable(q.crons)),
    queueCharts(q.name, q),
    q.settings && h('div.split.top', workerCard(q), h('div.page', card('Settings', {tools: limitTools(q)}, settings(q)))),
    stealCard(),
    fairKeyCard(q),
  ],
};
