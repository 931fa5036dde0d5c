// Line charts over time. A point has "t" in milliseconds; a line is {label, of(point), color}.
import {h} from './dom.js';
import {clock, compact, seconds} from './format.js';
import {state} from './state.js';

const WIDTH = 300, HEIGHT = 100, MAX_GAP = 5000;

function roundUp(n) {
  if (!(n > 0)) return 1;
  const power = 10 ** Math.floor(Math.log10(n));
  return [1, 1.5, 2, 3, 4, 5, 6, 8, 10].find(m => m * power >= n) * power;
}

// runs splits a line where values are missing, so that an outage is a gap.
function runs(points, line) {
  const all = [];
  let last = -Infinity;
  for (const p of points) {
    const value = line.of(p);
    if (value == null) {
      last = -Infinity;
      continue;
    }
    if (p.t - last > MAX_GAP) all.push([]);
    all.at(-1).push([p.t, value]);
    last = p.t;
  }
  return all;
}

function plot(points, lines, longest) {
  const end = points.at(-1)?.t ?? state.now;
  const span = Math.min(longest, Math.max(15_000, end - (points[0]?.t ?? end)));
  const shown = points.filter(p => p.t >= end - span);
  const peak = Math.max(0, ...lines.flatMap(line => shown.map(p => line.of(p) ?? 0))), top = roundUp(peak);
  const x = t => (WIDTH * (1 - (end - t) / span)).toFixed(1), y = v => (HEIGHT * (1 - v / top)).toFixed(1);
  const shapes = lines.map((line, i) => {
    const parts = runs(shown, line).map(run => [run, 'M' + run.map(([t, v]) => `${x(t)} ${y(v)}`).join('L') + 'h0']);
    return h('g', {class: line.color},
      i === 0 && h('path.area', {d: parts.map(([run, d]) => `${d}V${HEIGHT}H${x(run[0][0])}z`).join('')}),
      h('path.line', {d: parts.map(([, d]) => d).join('')}));
  });
  return {shapes, span, peak, top, shown, end};
}

const frame = {viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none'};

export const sparkline = (points, line) => h('svg.sparkline', {...frame, 'aria-hidden': 'true'}, plot(points ?? [], [line], 60_000).shapes);

// chart shows the first line's latest value as a figure, and the others beside it.
export function chart(title, points, lines, {format = compact, unit, none = 'no data yet', tall} = {}) {
  const {shapes, span, peak, top, shown, end} = plot(points ?? [], lines, 300_000);
  const latest = line => shown.length ? line.of(shown.at(-1)) : null;
  const text = value => value == null ? '–' : format(value);
  const known = shown.some(p => lines[0].of(p) != null);
  const readout = e => {
    const box = e.currentTarget.getBoundingClientRect(), t = end - span * (box.right - e.clientX) / box.width;
    const p = shown.findLast(p => p.t <= t + 500);
    e.currentTarget.title = p ? `${clock(p.t)}  ${lines.map(line => `${line.label ?? ''} ${text(line.of(p))}`).join('  ')}` : '';
  };
  return h('figure.chart', {key: title, class: tall && 'tall'},
    h('figcaption', h('span.label', title),
      h('span.values', lines.map((line, i) => h('span', {class: line.color},
        h(i ? 'span' : 'span.figure', text(latest(line))), !i && unit && h('span.note', unit), line.label && h('span.legend', line.label))))),
    h('div.plot', {onpointermove: readout},
      h('svg', {...frame, role: 'img', 'aria-label': `${title}: at most ${format(peak)} in the last ${seconds(span / 1000)}`},
        h('path.grid', {d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}`}), shapes),
      !known && h('span.none', none)),
    h('div.axis', {'aria-hidden': 'true'}, h('span', `last ${seconds(Math.round(span / 1000))}`), known && h('span', `scale 0 – ${format(top)}`)));
}
