import {action} from '../actions.js';
import {get} from '../api.js';
import {chart} from '../charts.js';
import {h} from '../dom.js';
import {count, nanos, plural} from '../format.js';
import {heatmap} from '../heatmap.js';
import {href, state} from '../state.js';
import {taskList} from '../tasklist.js';
import {actionColumn, badge, card, empty, facts, muted, nodeChip, number, recordedSince, stats, table, when} from '../widgets.js';
import {pauseOrResume, scheduleTable} from './queues.js';
import {groupProgress, taskActions} from './task.js';

// The matrix asks every node and waits for those that have failed, so it loads beside the page.
let steals = {};

function loadSteals(name) {
  if (steals.name !== name) steals = {name, due: 0};
  const mine = steals;
  if (performance.now() >= mine.due) {
    mine.due = Infinity;
    get('steals', {name}).then(matrix => { mine.matrix = matrix; }, error => { mine.error = error; })
      .finally(() => { mine.due = performance.now() + 2000; state.render(); });
  }
}

const figures = q => stats([
  ['Ready', count(q.ready), q.oldest_ns ? `the oldest for ${nanos(q.oldest_ns)}` : 'none is waiting'],
  ['Running', count(q.running), q.nodes && `on ${plural(q.nodes.length, 'node')}`, q.nodes?.length === 0 && q.ready > 0 && 'warn'],
  ['Later', count(q.scheduled + q.retry + q.waiting), `${count(q.retry)} to retry`],
  ['Succeeded', count(q.succeeded), 'in total'],
  ['Dead letters', count(q.dead), `${count(q.failed)} failed in total`, q.dead > 0 && 'bad'],
]);

function settings({settings: s, undecodable}) {
  const limit = n => n > 0 && n < 2 ** 53 ? count(n) : 'unlimited';
  const marked = (name, text) => [text, s.overridden?.[name] && [' ', badge('overridden', 'warn')]];
  return s && facts([
    ['Concurrency', marked('concurrency', limit(s.concurrency))], ['Per fair key', marked('concurrency_per_key', limit(s.concurrency_per_key))],
    ['Rate', marked('rate', s.rate_starts > 0 && s.rate_per_ns > 0 ? `${count(s.rate_starts)} per ${nanos(s.rate_per_ns)}` : 'unlimited')],
    ['Capacity', s.max_ready > 0 && limit(s.max_ready)],
    ['Retention', s.retention_ns > 0 && nanos(s.retention_ns)], ['Dead letters kept', s.dead_retention_ns > 0 && nanos(s.dead_retention_ns)],
    ['Undecodable', undecodable > 0 && badge(count(undecodable), 'bad')],
  ]);
}

const limitTools = q => [
  action('Change limits', 'queue.override', {name: q.name}, {
    title: `Override the limits of ${q.name}`,
    text: 'They apply at once and outlast restarts and deploys, until you reset them. An empty field stays as it is, and "unlimited" lifts a limit.',
    fields: [['concurrency', 'Concurrency'], ['concurrency_per_key', 'Concurrency per fair key'], ['rate', 'Rate', 'such as 10/s or 100/5m'], ['burst', 'Burst of the rate']],
  }),
  q.settings.overridden && action('Reset', 'queue.reset', {name: q.name}, {title: `Reset the limits of ${q.name}?`, text: 'The values that the programs configure apply again.'}),
];

const groupList = q => card('Groups', {note: `${count(q.groups)} unfinished, the oldest first`}, table(q.finals, [
  ['Final task', t => h('a.mono', {href: href('task', {queue: q.name, id: t.id})}, t.id)],
  ['Key', t => t.unique_key ?? muted('–')],
  ['Members', t => groupProgress(t.members), 'wide'],
  ['Last change', t => when(t.members.active)],
  actionColumn(taskActions),
], {key: t => t.id}));

export default {
  title: params => params.name ?? 'Queue',
  parent: 'queues',
  async load({name, kind, state: taskState, text, after, order = 'newest'}) {
    loadSteals(name);
    const queue = await get('queue', {name, kind});
    // A search for a state that no task has would read the whole queue.
    const tasks = queue.volatile || queue[taskState] === 0 ? {} : await get('tasks', {queue: name, state: taskState, text, after, order}).catch(error => ({error}));
    return {queue, tasks, stale: queue.stale};
  },
  tools: ({queue: q}) => q.volatile ? badge(`volatile, submitted on ${state.status.node}`) : [
    q.paused && badge('paused', 'warn'), q.settings?.overridden && badge('limits overridden', 'warn'), pauseOrResume(q),
    action('Delete', 'queue.delete', {name: q.name}, {
      danger: true, type: q.name, title: `Delete queue ${q.name}?`, then: () => { location.hash = href('queues'); },
      text: 'Its finished tasks, counts and settings are deleted for good. This fails while it has workers, schedules, dead letters or unfinished tasks.',
    }),
  ],
  view: ({queue: q, tasks}, params) => [
    figures(q),
    h('div.split',
      card('Over time', {note: `Charts ${recordedSince()}`, kind: 'fill'}, h('div.charts.two',
        chart('Depth', q.points, [{label: 'ready', of: p => p.ready, color: 'c2'}, {label: 'running', of: p => p.running, color: 'c0'}], {tall: true}),
        chart('Throughput', q.points, [{label: 'done', of: p => p.succeeded, color: 'c1'}, {label: 'failed', of: p => p.failed, color: 'red'}], {unit: '/s', tall: true}))),
      card('Steal matrix', {note: 'Tasks that each node has taken from another'}, steals.matrix ? heatmap(steals.matrix) : empty(steals.error?.message ?? 'Asking the nodes…'))),
    q.finals && groupList(q),
    !q.volatile && taskList(q, tasks, params),
    q.settings && h('div.split.top',
      card('Workers', {}, table(q.nodes, [['Node', n => nodeChip(n.node)], ['Claimed', n => number(n.running), 'num'], ['Would take', n => number(n.wants), 'num']],
        {key: n => n.node, none: 'No node works on this queue.'})),
      h('div.page', card('Settings', {tools: limitTools(q)}, settings(q)))),
    q.settings && card('Schedules', {}, scheduleTable(q.crons)),
  ],
};
