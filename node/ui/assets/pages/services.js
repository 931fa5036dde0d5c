import {get} from '../api.js';
import {h} from '../dom.js';
import {count} from '../format.js';
import {href} from '../state.js';
import {badge, card, muted, number, pager, search, table} from '../widgets.js';

export const tagList = tags => tags?.length ? tags.map(tag => [badge(tag), ' ']) : muted('–');

const health = s => !s.healthy ? badge('down', 'bad') : s.unhealthy ? badge('degraded', 'warn') : badge('healthy', 'good');

export default {
  title: 'Services',
  icon: 'server',
  load: ({prefix, after}) => get('services', {prefix, after}),
  view: (data, {prefix}) => card('Services', {note: `${count(data.total)} in the cluster, by name`, tools: search('prefix', 'Name begins with')},
    table(data.rows, [
      ['Service', s => h('a.name', {href: href('service', {name: s.name})}, s.name)],
      ['State', health],
      ['Tags', s => tagList(s.tags), 'wide'],
      ['Healthy', s => number(s.healthy), 'num'],
      ['Unhealthy', s => s.unhealthy ? h('a.badge.bad', {href: href('service', {name: s.name, health: 'unhealthy'})}, count(s.unhealthy)) : number(0), 'num'],
      ['Nodes', s => number(s.nodes), 'num'],
    ], {key: s => s.name, none: prefix ? 'No name begins with that.' : 'No service is registered.'}),
    pager(data.next)),
};
