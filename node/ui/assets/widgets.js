// The building blocks of pages.
import {h} from './dom.js';
import {icon} from './icons.js';
import {clock, count, isSet, relative} from './format.js';
import {hrefWith, route, state} from './state.js';

export function card(title, {note, tools, kind} = {}, ...body) {
  return h('section.card', {key: title, class: kind, 'aria-label': title},
    h('header', h('div', h('h2', title), note && h('p.note', note)), tools && h('div.tools', tools)), body);
}

// badge shows a state. The tone is good, warn, bad, accent or undefined.
export const badge = (text, tone) => h('span.badge', {class: tone}, text);

export const muted = text => h('span.muted', text);
export const mono = text => h('span.mono', text);
export const empty = text => h('p.empty', text);
export const number = n => n ? count(n) : muted('0');
export const when = time => isSet(time) ? h('time', {datetime: time, title: clock(time)}, relative(time)) : muted('–');
export const recordedSince = () => `recorded by ${state.status.node} since ${clock(state.status.since)}`;

// nodeColor gives a node the same color on every page. Names that differ in the last digit differ in color.
export const nodeColor = name => 'c' + [...name].reduce((sum, c) => (sum * 31 + c.codePointAt(0)) % 8, 0);
export const nodeChip = name => name ? h('span.chip', {class: nodeColor(name)}, name) : muted('–');

export const notice = (tone, title, ...text) =>
  h('div.notice', {key: title, class: tone, role: tone === 'bad' ? 'alert' : 'status'},
    icon(tone === 'accent' ? 'info' : 'warning'), h('p', h('strong', title), ' ', text));

// table shows rows. A column is [heading, cell(row, index), class]; a column that is false is left out.
export function table(rows, columns, {key, none = 'Nothing here.'} = {}) {
  if (!rows?.length) return empty(none);
  columns = columns.filter(Boolean);
  return h('div.scroll', {tabindex: 0, role: 'group', 'aria-label': 'Table'}, h('table.rows',
    h('thead', h('tr', columns.map(([title, , kind]) => h('th', {scope: 'col', class: kind}, kind === 'actions' ? h('span.unseen', title) : title)))),
    h('tbody', rows.map((row, i) => h('tr', {key: key?.(row)},
      columns.map(([title, cell, kind]) => h('td', {class: kind, 'data-label': title}, h('div', cell(row, i)))))))));
}

export const actionColumn = cell => state.status.operate && ['Actions', cell, 'actions'];

/** @param {MouseEvent} e a click within a card */
function showTopOfCard(e) {
  const card = e.target.closest('.card');
  if (card?.getBoundingClientRect().top < 0) card.scrollIntoView();
}

// pager links to the next page of a list, whose cursor is the parameter "after". A page is shown from its top.
export function pager(next) {
  const {after} = route().params;
  return (after || next) && h('nav.pager', {'aria-label': 'Pages'},
    after && h('a.button', {key: 'first', href: hrefWith({after: null}), onclick: showTopOfCard}, 'First page'),
    next && h('a.button', {key: 'next', href: hrefWith({after: next}), onclick: showTopOfCard}, 'Next page'));
}

// tabs chooses the value of a parameter. A choice is [value, label, count].
export function tabs(param, choices) {
  const current = route().params[param] ?? '';
  return h('nav.tabs', {'aria-label': `Filter by ${param}`}, choices.map(([value, label, n]) =>
    h('a', {href: hrefWith({[param]: value, after: null}), 'aria-current': value === current && 'true'}, label, n > 0 && h('span.count', count(n)))));
}

let typing;
addEventListener('hashchange', () => clearTimeout(typing));

// search is a field that sets a parameter as the user types.
export function search(param, label) {
  const apply = input => {
    clearTimeout(typing);
    history.replaceState(null, '', hrefWith({[param]: input.value, after: null}));
    state.refresh();
  };
  const field = document.getElementById('search-' + param), wanted = route().params[param] ?? '';
  // While the user types, the field is ahead of the route.
  const value = field && field === document.activeElement ? field.value : wanted;
  return h('label.search', icon('search'), h('input', {
    id: 'search-' + param, type: 'search', value, placeholder: label, 'aria-label': label, autocomplete: 'off', spellcheck: 'false',
    oninput: e => { clearTimeout(typing); typing = setTimeout(apply, 250, e.target); },
    onkeydown: e => { if (e.key === 'Enter') apply(e.target); },
  }));
}

// facts lists [term, description] pairs, and leaves out those without a description.
export const facts = pairs => h('dl.facts', pairs.filter(p => p && (p[1] || p[1] === 0))
  .map(([term, text]) => h('div', {key: term}, h('dt', term), h('dd', text))));

// stats is a row of figures, each [label, value, detail, tone].
export const stats = tiles => h('dl.stats', tiles.filter(Boolean).map(([label, value, detail, tone]) =>
  h('div', {class: tone}, h('dt', label), h('dd.figure', value), detail && h('dd.note', detail))));

export const meter = (value, max, label) => h('progress', {value: Math.max(0, value), max: max || 1, 'aria-label': label});

// stored shows a value or a payload, or says that it is hidden.
export function stored(value, none = 'Empty.') {
  if (!state.status.read_values) return h('p.empty', icon('lock'), ' Hidden. You do not have permission to read values.');
  if (!value?.text) return empty(none);
  return [h('pre', {tabindex: 0}, value.text), value.truncated && h('p.note.padded', 'Only the beginning is shown.')];
}
