import {get} from '../api.js';
import {h} from '../dom.js';
import {count} from '../format.js';
import {href} from '../state.js';
import {badge, card, number, pager, search, table} from '../widgets.js';

export const tones = {running: 'good', starting: '', moving: '', waiting: 'warn', failing: 'bad', stuck: 'bad'};

export default {
  title: 'Shards',
  icon: 'grid',
  load: ({prefix, after}) => get('shards', {prefix, after}),
  view: (data, {prefix}) => card('Shard groups', {note: `${count(data.total)} in the cluster, by name`, tools: search('prefix', 'Name begins with')},
    table(data.rows, [
      ['Group', g => h('a.name', {href: href('shardgroup', {name: g.name})}, g.name)],
      ['State', g => Object.keys(tones).filter(s => g.states[s]).map(s => [badge(`${count(g.states[s])} ${s}`, tones[s]), ' ']), 'wide'],
      ['Shards', g => number(g.count), 'num'],
      ['Nodes', g => number(g.nodes.length), 'num'],
    ], {key: g => g.name, none: prefix ? 'No name begins with that.' : 'No shard groups.'}),
    pager(data.next)),
};
