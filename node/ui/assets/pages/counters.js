import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {actionColumn, card, mono, muted, pager, search, table} from '../widgets.js';

const change = ({name}) => [
  action('Add', 'counter.add', {name}, {title: `Add to counter ${name}`, text: 'A negative amount subtracts.', fields: [['amount', 'Amount']]}),
  action('Set', 'counter.set', {name}, {title: `Set counter ${name}`, text: 'Its present value is replaced.', fields: [['amount', 'Value']]}),
  action('Delete', 'counter.delete', {name}, {danger: true, title: `Delete counter ${name}?`, text: 'It reads as 0 afterwards. Its IDs are never repeated.'}),
];

export default {
  title: 'Counters',
  icon: 'hash',
  load: ({prefix, after}) => get('counters', {prefix, after}),
  view: (data, {prefix}) => card('Counters by name', {note: 'Those that are not 0 or have given IDs', tools: search('prefix', 'Name begins with')},
    table(data.rows, [
      ['Counter', c => h('span.name', c.name)],
      ['Value', c => c.value ? mono(c.value) : muted('hidden'), 'num'],
      actionColumn(change),
    ], {key: c => c.name, none: data.denied ?? (prefix ? 'No name begins with that.' : 'No counters.')}),
    pager(data.next)),
};
