// The steal matrix. It is a table, so the numbers can be read without the colors.
import {h} from './dom.js';
import {clip, compact, count, plural} from './format.js';

// heatmap returns nothing if no node has taken a task from another.
export function heatmap({nodes, taken, omitted}) {
  const peak = Math.max(0, ...taken.flatMap(row => row ?? []));
  if (!peak) return null;
  const cell = (from, to) => {
    const n = taken[from]?.[to];
    if (from === to) return h('td.self');
    if (n == null) return h('td', {title: `${nodes[from]} did not answer`}, '?');
    return h('td', {class: 'heat' + Math.ceil(5 * Math.sqrt(n / peak)), title: `${nodes[to]} took ${count(n)} from ${nodes[from]}`}, compact(n));
  };
  return [
    h('div.scroll', {tabindex: 0, role: 'group', 'aria-label': 'Steal matrix'}, h('table.heatmap',
      h('thead', h('tr', h('td.corner', 'from ↓ by →'), nodes.map(name => h('th', {scope: 'col', title: name}, clip(name, 10))))),
      h('tbody', nodes.map((name, from) => h('tr', h('th', {scope: 'row', title: name}, clip(name, 16)), nodes.map((_, to) => cell(from, to))))))),
    omitted > 0 && h('p.note.padded', `Not shown: ${plural(omitted, 'less active node')}.`),
  ];
}
