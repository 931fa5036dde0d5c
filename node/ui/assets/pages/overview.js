import {action} from '../actions.js';
import {get} from '../api.js';
import {chart} from '../charts.js';
import {h} from '../dom.js';
import {age, bytes, clip, clock, compact, count, plural, seconds} from '../format.js';
import {href, hrefWith, state} from '../state.js';
import {topology} from '../topology.js';
import {actionColumn, badge, card, meter, mono, muted, nodeChip, recordedSince, stats, table} from '../widgets.js';
import {eventList} from './events.js';

const LISTED_NODES = 25;
const SAGA_PREFIX = 'clatter.saga/'; // of the names of sagas' queues
const HARMFUL_DELAY_NS = 200e6; // from here on doctor warns

// nodesOf joins gossip and Raft. A voter that gossip has forgotten still counts toward the quorum.
function nodesOf({raft, members, doctor}) {
  const voters = raft.voters ?? [], standbys = raft.standbys ?? [];
  const byName = new Map([...voters, ...standbys].map(name => [name, {name, state: 'unknown'}]));
  for (const m of members.rows ?? []) byName.set(m.name, m);
  const faults = new Map(Object.entries(doctor.faults ?? {})), delays = new Map(Object.entries(doctor.scheduling_delays_ns ?? {}));
  const role = name => name === raft.leader ? 'leader' : voters.includes(name) ? 'voter' : standbys.includes(name) ? 'standby' : 'client';
  return [...byName.values()]
    .map(n => ({...n, role: role(n.name), fault: faults.get(n.name), delay: delays.get(n.name)}))
    .sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}));
}

/**
 * Links to the dead tasks of a queue. Those of a saga's queue stand for stuck runs, which are repaired on its page.
 * @param {string} queue
 * @returns {string}
 */
const deadHref = queue => queue.startsWith(SAGA_PREFIX)
  ? href('sagas', {name: queue.slice(SAGA_PREFIX.length), status: 'stuck'}) : href('queue', {name: queue, state: 'dead'});

/**
 * Returns the tile for dead tasks. Its figure leads to the queue that has the most.
 * @param {{tasks: number, queues: number, most?: {name: string, tasks: number}[]}} [dead]
 * @returns {Array} a tile for stats
 */
function deadTile(dead) {
  if (!dead?.tasks) return ['Dead tasks', dead ? '0' : '–', dead ? 'in durable queues' : 'not known'];
  const {tasks, queues, most} = dead, others = queues - most.length;
  const names = most.map((q, i) => [i > 0 && ', ',
    h('a', {href: deadHref(q.name), title: `${plural(q.tasks, 'dead task')} in ${q.name}`}, h('u', clip(q.name, 30)))]);
  return ['Dead tasks', h('a', {href: deadHref(most[0].name)}, count(tasks)),
    ['in ', names, others > 0 && [' and ', h('a', {href: href('queues')}, h('u', `${count(others)} more`))]], 'bad'];
}

function figures(data, nodes) {
  const {raft} = data, alive = nodes.filter(n => n.state === 'alive'), failed = nodes.filter(n => n.state === 'failed').length;
  const voters = raft.voters?.length ?? 0, living = alive.filter(n => raft.voters?.includes(n.name)).length;
  return stats([
    ['Raft leader', raft.leader || 'none', `term ${raft.term}, cluster version ${raft.cluster_version || 'unknown'}`, !raft.leader && 'bad'],
    ['Voters alive', `${living} of ${voters}`, voters ? `a quorum is ${Math.floor(voters / 2) + 1}` : 'not bootstrapped',
      !state.status.quorum ? 'bad' : (living < voters || alive.some(n => n.fault)) && 'warn'],
    ['Nodes alive', count(alive.length), failed ? `${count(failed)} failed` : plural(raft.standbys?.length ?? 0, 'standby'), failed > 0 && 'warn'],
    ['Locks in use', h('a', {href: href('locks')}, count(data.locks)), plural(data.sessions, 'session')],
    ['Durable queues', h('a', {href: href('queues')}, count(data.queues)), 'in the cluster'],
    deadTile(data.dead),
  ]);
}

// The pages on which findings can be followed up: a pattern for the check, the link's text, the page and its parameters.
const FINDING_PAGES = [
  [/^dead_tasks$/, 'Show the dead tasks', 'queue', {state: 'dead'}],
  [/^expired_tasks$/, 'Show the expired tasks', 'queue', {state: 'expired'}],
  [/^long_attempt$/, 'Show the running tasks', 'queue', {state: 'running'}],
  [/^queue_|_tasks$|^schedule_|^group_idle$/, 'Show the queue', 'queue'],
  [/^saga_stuck$/, 'Show the stuck runs', 'sagas', {status: 'stuck'}],
  [/^saga_/, 'Show the saga', 'sagas'],
  [/^service_/, 'Show the service', 'service'],
  [/^shards_/, 'Show the shard group', 'shardgroup'],
  [/^lock_wait$/, 'Show the holders and waiters', 'lock'],
  [/^twophase_/, 'Show the transactions', 'transactions'],
  [/^(site|mirror)_/, 'Show the sites', 'sites'],
];

// A finding has no subject if it is about a volatile queue or a hidden name. It links to the list.
const LIST_PAGES = {queue: 'queues', lock: 'locks'};

function pageLink({check, subject, kind}) {
  const [, text, page, params] = FINDING_PAGES.find(([pattern]) => pattern.test(check)) ?? [];
  const list = !subject && LIST_PAGES[page];
  if (list) return h('a', {href: href(list)}, `Show the ${list}`);
  return page && h('a', {href: href(page, {name: subject, kind, ...params})}, text);
}

function findings({time, findings, err, outdated}) {
  const tones = {error: 'bad', warning: 'warn'};
  return card('Doctor', {note: time && `Examined at ${clock(time)}${outdated ? ', before the latest change' : ''}`}, table(findings ?? [], [
    ['Severity', f => badge(f.severity, tones[f.severity])],
    ['Problem', f => f.problem, 'wide'],
    ['What to do', f => [f.action, ' ', pageLink(f)], 'wide'],
  ], {none: err ? `Cannot examine the cluster: ${err}` : time && !outdated ? 'No problems found.' : 'Examining the cluster…'}));
}

function charts(points) {
  const one = (name, color) => [{of: p => p[name], color}];
  const latency = (name, color) => [{label: 'p99', of: p => p[name]?.p99, color}, {label: 'p50', of: p => p[name]?.p50, color: 'gray'}];
  const idle = {format: seconds, none: 'none recorded'};
  // A node without a replica sees no commits, and one that only serves the dashboard makes no calls.
  const has = name => points?.some(p => p[name] != null);
  return {
    cluster: [
      has('commits') ? chart('Raft commits', points, one('commits', 'c0'), {unit: '/s'}) : chart('Sessions', points, one('sessions', 'c0')),
      chart('Tasks finished', points, one('tasks', 'c1'), {unit: '/s'}),
      chart('Tasks ready', points, one('ready', 'c2')),
      chart('Locks in use', points, one('locks', 'c3')),
    ],
    local: (has('call') || has('run')) && [
      chart('Calls', points, one('calls', 'c0'), {unit: '/s'}),
      chart('Call latency', points, latency('call', 'c3'), idle),
      chart('Lock wait', points, latency('wait', 'c2'), idle),
      chart('Task run time', points, latency('run', 'c1'), idle),
    ],
  };
}

function nodeActions(n) {
  const args = {node: n.name};
  if (n.role === 'client' || n.fault === 'refused') return null;
  if (n.state !== 'alive') {
    return action('Remove', 'raft.remove', args, {
      danger: true, title: `Remove ${n.name} from Raft?`,
      text: 'A standby takes its vote, if there is one. If the node comes back, it joins as a new member.',
    });
  }
  if (n.role === 'standby') return !n.fault && action('Promote', 'raft.promote', args, {
    title: `Promote ${n.name} to voter?`,
    text: 'If the cluster has all its voters, one of them becomes a standby.',
  });
  return [
    n.role === 'voter' && !n.fault && action('Make leader', 'raft.transfer', args,
      {title: `Make ${n.name} the Raft leader?`, text: 'Calls pause briefly during the transfer.'}),
    action('Demote', 'raft.demote', args, {title: `Demote ${n.name} to standby?`, text: 'A standby takes its vote.'}),
  ];
}

// schedulingDelay shows a dash for a node that reports none.
function schedulingDelay(ns) {
  if (ns == null) return muted('–');
  if (ns === 0) return muted('< 10 ms');
  return ns >= HARMFUL_DELAY_NS ? badge(seconds(ns / 1e9), 'warn') : seconds(ns / 1e9);
}

function nodeTable(nodes, {raft, members}, all) {
  const tones = {alive: 'good', failed: 'bad', unknown: 'bad'}, usual = n => Number(n.role === 'client' && n.state === 'alive');
  const listed = all || nodes.length <= LISTED_NODES ? nodes : nodes.toSorted((a, b) => usual(a) - usual(b)).slice(0, LISTED_NODES);
  const some = field => nodes.some(n => n[field]);
  return card('Nodes', {tools: listed.length < nodes.length && h('a', {href: hrefWith({all: 1})}, `Show all ${count(members.total)}`)}, table(listed, [
    ['Node', n => nodeChip(n.name)],
    ['Role', n => badge(n.role, n.role === 'leader' && 'accent')],
    ['State', n => n.fault ? badge(n.fault, 'bad') : [badge(n.state, tones[n.state]), n.since && muted(` for ${age(n.since)}`)]],
    ['Address', n => mono(n.addr)],
    some('zone') && ['Zone', n => n.zone],
    some('labels') && ['Labels', n => Object.entries(n.labels ?? {}).map(([k, v]) => badge(`${k}=${v}`))],
    ['Build level', n => raft.build_levels?.[n.name] ?? muted('–'), 'num'],
    ['Scheduling delay', n => schedulingDelay(n.delay), 'num'],
    raft.lag && ['Lag', n => raft.lag[n.name] ?? muted('–'), 'num'],
    actionColumn(nodeActions),
  ], {key: n => n.name}));
}

function limits(all) {
  const fullest = (all ?? []).filter(l => l.hard && l.max > 0).sort((a, b) => b.used / b.max - a.used / a.max).slice(0, 5);
  const amount = (l, n) => l.name.endsWith('bytes') ? bytes(n) : compact(n);
  return card('Limits', {note: 'The fullest of those at which calls fail'}, table(fullest, [
    ['Limit', l => mono(l.name)],
    ['Usage', l => meter(l.used, l.max, l.name)],
    ['Used', l => [amount(l, l.used), muted(` of ${amount(l, l.max)}`)], 'num'],
  ], {none: 'Not known.'}));
}

export default {
  title: 'Overview',
  icon: 'nodes',
  load: () => get('overview'),
  view(data, params) {
    const nodes = nodesOf(data), {cluster, local} = charts(data.points);
    // The node of `clatter ui` is not a member, and its calls are the dashboard's.
    const member = data.members.total > nodes.length || nodes.some(n => n.name === state.status.node);
    return [
      figures(data, nodes),
      findings(data.doctor),
      h('div.split', card('Topology', {note: `As ${state.status.node} sees it`, kind: 'picture'}, topology(nodes)),
        card('Cluster', {note: `Charts ${recordedSince()}`, kind: 'fill'}, h('div.charts.two', cluster))),
      member && local && card(`Calls on ${state.status.node}`, {}, h('div.charts', local)),
      nodeTable(nodes, data, params.all),
      h('div.split', card('Recent events', {tools: h('a', {href: href('events')}, 'All events')}, eventList(data.events)), limits(data.limits)),
    ];
  },
};
