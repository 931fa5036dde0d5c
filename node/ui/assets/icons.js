import {h} from './dom.js';

const circle = (x, y, r) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

// Outlines on a 24 by 24 grid.
export const outlines = {
  nodes: circle(12, 5.5, 2.5) + circle(5.5, 17.5, 2.5) + circle(18.5, 17.5, 2.5) + 'M10.7 8 6.8 15M13.3 8l3.9 7M8 17.5h8',
  lock: 'M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3',
  crown: 'M5 18h14l2-10-5 4-4-7-4 7-5-4z',
  clock: circle(12, 12, 8.5) + 'M12 7.5V12l3 2',
  layers: 'M12 4l9 4.5-9 4.5-9-4.5zM3 12.5l9 4.5 9-4.5M3 16.5l9 4.5 9-4.5',
  steps: 'M3 19h6v-6h6V7h6M18 4l3 3-3 3',
  grid: 'M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z',
  server: 'M4 4.5h16v6H4zM4 13.5h16v6H4zM7.5 7.5h.2M7.5 16.5h.2',
  database: 'M5 6.5a7 3 0 0 0 14 0 7 3 0 0 0-14 0v11a7 3 0 0 0 14 0v-11M5 12a7 3 0 0 0 14 0',
  globe: circle(12, 12, 8.5) + 'M3.5 12h17M12 3.5q-8 8.5 0 17 8-8.5 0-17',
  key: circle(8, 16, 4) + 'M11 13l9-9M16 8l3 3',
  hash: 'M10 4 8 20M16 4l-2 16M5 9h15M4 15h15',
  gauge: 'M5 18a8.5 8.5 0 1 1 14 0M12 14l4-5',
  pulse: 'M3 12h4l3-7 4 14 3-7h4',
  folder: 'M3 6h6l2 2.5h10V19H3z',
  check: 'M5.5 12.5l4.5 4.5 8.5-9.5',
  cross: 'M7 7l10 10M17 7 7 17',
  eye: 'M2.5 12Q12 0 21.5 12 12 24 2.5 12' + circle(12, 12, 2.5),
  box: 'M4 6h16v10H4zM9 20h6',
  exit: 'M10 5H5v14h5M10 12h10M16 8l4 4-4 4',
  warning: 'M12 4l9.5 16h-19zM12 10v4.5M12 17.3v.2',
  info: circle(12, 12, 8.5) + 'M12 11v5M12 8v.2',
  contrast: circle(12, 12, 8.5) + 'M12 3.5v17M12 8l5-3M12 13l8-4.5M12 18l8.3-4.8',
  pause: 'M9 6v12M15 6v12',
  play: 'M8 5.5v13l10-6.5z',
  search: circle(10.5, 10.5, 6) + 'M15 15l5 5',
  right: 'M9.5 6l6 6-6 6',
  down: 'M6 9.5l6 6 6-6',
};

export const icon = name => h('svg.icon', {viewBox: '0 0 24 24', 'aria-hidden': 'true'}, h('path', {d: outlines[name]}));
