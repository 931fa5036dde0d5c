import {get} from '../api.js';
import {h} from '../dom.js';
import {clock} from '../format.js';
import {icon} from '../icons.js';
import {badge, card, empty, recordedSince, search, tabs} from '../widgets.js';

export const eventList = events => !events?.length ? empty('No events.') : h('ol.events', events.map(e => h('li', {key: e.seq, class: e.level},
  icon(e.level === 'info' ? 'info' : 'warning'), h('time.mono', {datetime: e.time}, clock(e.time)), h('span.text', e.text), badge(e.kind))));

export default {
  title: 'Events',
  icon: 'pulse',
  load: ({kind, text}) => get('events', {kind, text}),
  view: data => card('Newest first', {note: `Events ${recordedSince()}`, tools: search('text', 'Search events')},
    tabs('kind', [['', 'All'], ['member', 'Members'], ['raft', 'Raft'], ['election', 'Elections'], ['queue', 'Queues'], ['action', 'Actions']]),
    eventList(data.rows)),
};
