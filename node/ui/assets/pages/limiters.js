import {get} from '../api.js';
import {h} from '../dom.js';
import {href} from '../state.js';
import {card, number, pager, search, table} from '../widgets.js';

export default {
  title: 'Limiters',
  icon: 'gauge',
  load: ({prefix, after}) => get('limiters', {prefix, after}),
  view: (data, {prefix}) => card('Rate limiters', {tools: search('prefix', 'Name begins with')},
    table(data.rows, [
      ['Limiter', l => h('a.name', {href: href('limiter', {name: l.name})}, l.name)],
      ['Rate', l => l.rate_text, 'num'],
      ['Burst', l => number(l.burst), 'num'],
      ['Keys in use', l => number(l.keys), 'num'],
    ], {key: l => l.name, none: data.denied ?? (prefix ? 'No name begins with that.' : 'No limiters.')}),
    pager(data.next)),
};
