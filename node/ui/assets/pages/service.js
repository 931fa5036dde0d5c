import {get} from '../api.js';
import {clip, plural} from '../format.js';
import {state} from '../state.js';
import {badge, card, mono, muted, nodeChip, number, pager, table, tabs} from '../widgets.js';
import {tagList} from './services.js';

const health = i => i.healthy ? badge('healthy', 'good') : i.draining ? badge('draining', 'warn') : badge('unhealthy', 'bad');
const metadata = i => muted(clip(Object.entries(i.meta ?? {}).map(pair => pair.join('=')).join(', '), 120));

export default {
  title: ({name}) => name ?? 'Service',
  parent: 'services',
  load: ({name, health, after}) => get('service', {name, health, after}),
  view: data => card('Instances', {note: `${plural(data.total ?? 0, 'instance')}, as ${state.status.node} sees them`},
    tabs('health', [['', 'All'], ['unhealthy', 'Unhealthy', data.unhealthy]]),
    table(data.rows, [
      ['Address', i => mono(i.addr)],
      data.rows?.some(i => i.wan_addr !== i.addr) && ['From other sites', i => mono(i.wan_addr)],
      ['Node', i => nodeChip(i.node)],
      data.rows?.some(i => i.zone) && ['Zone', i => i.zone ?? muted('–')],
      ['Health', i => [health(i), ' ', muted(i.reason?.replace(/^draining: /, ''))], 'wide'],
      ['Tags', i => tagList(i.tags)],
      data.rows?.some(i => i.meta) && ['Metadata', metadata, 'wide'],
      ['Weight', i => number(i.weight), 'num'],
    ], {key: i => i.id, none: 'No such instances.'}),
    pager(data.next)),
};
