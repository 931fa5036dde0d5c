import {action} from '../actions.js';
import {get} from '../api.js';
import {age, plural} from '../format.js';
import {actionColumn, badge, card, mono, muted, nodeChip, number, pager, search, table, tabs} from '../widgets.js';
import {tones} from './shards.js';

const nodeActions = name => n => n.state === 'drained' ? action('Undrain', 'shards.undrain', {name, node: n.name}) :
  action('Drain', 'shards.drain', {name, node: n.name},
    {title: `Drain ${n.name}?`, text: 'Its shards move to other nodes, and it gets none until you undrain it.'});

const shardActions = name => s => s.pin ? action('Unpin', 'shard.unpin', {name, id: s.name}) : [
  action('Move', 'shard.move', {name, id: s.name}, {title: `Move ${s.name}?`, text: 'Another shard may move in exchange.', fields: [['node', 'To node', '']]}),
  s.assigned && action('Pin', 'shard.pin', {name, id: s.name, node: s.assigned}),
];

export default {
  title: ({name}) => name ?? 'Shard group',
  parent: 'shards',
  load: ({name, state, prefix, after}) => get('shardgroup', {name, state, prefix, after}),
  view: g => [
    card('Nodes', {}, table(g.nodes, [
      ['Node', n => nodeChip(n.name)],
      ['State', n => badge(n.state, n.state === 'active' ? 'good' : 'warn')],
      ['Shards', n => [number(n.shards), n.max_per_node && muted(` of ${n.max_per_node}`)], 'num'],
      ['Weight', n => number(n.weight), 'num'],
      actionColumn(nodeActions(g.name)),
    ], {key: n => n.name, none: 'No node runs the group.'})),
    card('Shards', {note: plural(g.count, 'shard'), tools: search('prefix', 'Name begins with')},
      tabs('state', [['', 'All'], ...Object.keys(tones).map(s => [s, s[0].toUpperCase() + s.slice(1), g.states[s]])]),
      table(g.shards, [
        ['Shard', s => mono(s.name)],
        ['State', s => [badge(s.state, tones[s.state]), ' ', s.pin && badge(`pinned to ${s.pin}`), ' ', muted(s.error)], 'wide'],
        ['Owner', s => [nodeChip(s.owner), s.assigned && s.assigned !== s.owner && [' → ', nodeChip(s.assigned)]]],
        ['For', s => s.since && age(s.since), 'num'],
        ['Token', s => mono(s.token), 'num'],
        actionColumn(shardActions(g.name)),
      ], {key: s => s.name, none: 'No such shards.'}),
      pager(g.next)),
  ],
};
