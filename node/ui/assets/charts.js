// Line charts over time. A point has "t" in milliseconds; a line is {label, of(point), color, figure}.
//
// A chart follows its newest points, unless it has a period {from, to, step} in milliseconds. It then shows that
// whole period, and each point stands for the step that begins at its time.
import {h} from './dom.js';
import {clock, compact, seconds} from './format.js';
import {state} from './state.js';

const WIDTH = 300, HEIGHT = 100, MAX_GAP = 5000;
const MAX_AGE = 20_000; // of the newest point; a slow page refreshes only every 10 s

function roundUp(n) {
  if (!(n > 0)) return 1;
  const power = 10 ** Math.floor(Math.log10(n));
  return [1, 1.5, 2, 3, 4, 5, 6, 8, 10].find(m => m * power >= n) * power;
}

// runs splits a line where values are missing, so that an outage is a gap.
function runs(points, line, period) {
  const all = [];
  let last = -Infinity;
  for (const p of points) {
    const value = line.of(p);
    if (value == null) {
      last = -Infinity;
      continue;
    }
    if (p.t - last > (period?.step ?? MAX_GAP)) all.push([]);
    all.at(-1).push([p.t, value]);
    if (period) all.at(-1).push([Math.min(p.t + period.step, period.to), value]);
    last = p.t;
  }
  return all;
}

/**
 * Returns the times between from and to that no run covers.
 * @param {number[][][]} covered runs of [time, value], in order
 * @param {number} from
 * @param {number} to
 * @returns {number[][]} pairs of [begin, end]
 */
function gapsBetween(covered, from, to) {
  const begins = [from, ...covered.map(run => run.at(-1)[0])], ends = [...covered.map(run => run[0][0]), to];
  return begins.map((begin, i) => [begin, ends[i]]).filter(([begin, end]) => end - begin > MAX_GAP);
}

function plot(points, lines, longest, period) {
  // Once points stop coming, the chart moves on without them.
  const newest = points.at(-1)?.t, end = period?.to ?? (state.now - newest <= MAX_AGE ? newest : state.now);
  const span = period ? end - period.from : Math.min(longest, Math.max(15_000, end - (points[0]?.t ?? end)));
  const shown = period ? points : points.filter(p => p.t >= end - span);
  const peak = Math.max(0, ...lines.flatMap(line => shown.map(p => line.of(p) ?? 0))), top = roundUp(peak);
  const x = t => (WIDTH * Math.max(0, 1 - (end - t) / span)).toFixed(1);
  const y = v => (HEIGHT * (1 - v / top)).toFixed(1);

  const shapes = lines.map((line, i) => {
    const parts = runs(shown, line, period)
      .map(run => [run, 'M' + run.map(([t, v]) => `${x(t)} ${y(v)}`).join('L') + 'h0']);
    return h('g', {class: line.color},
      i === 0 && h('path.area', {d: parts.map(([run, d]) => `${d}V${HEIGHT}H${x(run[0][0])}z`).join('')}),
      h('path.line', {d: parts.map(([, d]) => d).join('')}));
  });
  const gaps = period ? gapsBetween(runs(shown, lines[0], period), period.from, end) : [];
  const shading = gaps.map(([from, to]) => h('path.gap', {d: `M${x(from)} 0H${x(to)}V${HEIGHT}H${x(from)}z`}));
  return {shapes, shading, span, peak, top, shown, end};
}

const frame = {viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none'};

export const sparkline = (points, line) => h('svg.sparkline', {...frame, 'aria-hidden': 'true'}, plot(points ?? [], [line], 60_000).shapes);

/**
 * Labels a period with the time of day at five evenly spaced places.
 * @param {{from: number, to: number}} period
 * @returns {object} a description for dom.js
 */
const timeAxis = ({from, to}) => h('div.axis.times', {'aria-hidden': 'true'}, [0, 0.25, 0.5, 0.75, 1].map(part =>
  h('span', new Date(from + part * (to - from)).toLocaleTimeString('en-GB', {timeStyle: 'short'}))));

// chart shows a figure for the first line, and those of the others beside it. A figure is the line's latest value,
// unless the line has a text of its own as "figure". The unit follows the first figure.
export function chart(title, points, lines, {format = compact, unit, none = 'no data yet', tall, period} = {}) {
  const {shapes, shading, span, peak, top, shown, end} = plot(points ?? [], lines, 300_000, period);
  const text = value => value == null ? '–' : format(value);
  const figure = line => line.figure ?? text(shown.at(-1)?.t === end ? line.of(shown.at(-1)) : null);
  const known = shown.some(p => lines[0].of(p) != null);
  const length = seconds(Math.round(span / 1000));
  const description = `${title}: ${known ? `at most ${format(peak)}` : 'no data'} in the last ${length}`;

  const readout = e => {
    const box = e.currentTarget.getBoundingClientRect(), t = end - span * (box.right - e.clientX) / box.width;
    const p = shown.findLast(p => p.t <= t + 500), recorded = p && t - p.t <= (period?.step ?? MAX_GAP);
    const values = () => lines.map(line => `${line.label ?? ''} ${text(line.of(p))}`).join('  ');
    e.currentTarget.title = recorded ? `${clock(p.t)}  ${values()}` : `${clock(t)}  not recorded`;
  };
  return h('figure.chart', {key: title, class: tall && 'tall'},
    h('figcaption', h('span.label', title),
      h('span.values', lines.map((line, i) => h('span', {class: line.color},
        h(i ? 'span' : 'span.figure', figure(line)), !i && unit && h('span.note', unit),
        line.label && h('span.legend', line.label))))),
    h('div.plot', {onpointermove: readout},
      h('svg', {...frame, role: 'img', 'aria-label': description},
        shading, h('path.grid', {d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}`}), shapes),
      !known && h('span.none', none)),
    period && timeAxis(period),
    h('div.axis', {'aria-hidden': 'true'},
      h('span', `last ${length}`), known && h('span', `scale 0 – ${format(top)}`)));
}
