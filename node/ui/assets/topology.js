// The picture of the nodes: the Raft leader in the middle, and the others around it by name.
import {h} from './dom.js';
import {clip, plural} from './format.js';
import {outlines} from './icons.js';

const WIDTH = 520, HEIGHT = 350, MAX_NODES = 16;
const symbols = {leader: 'crown', voter: 'check', standby: 'eye', client: 'box', failed: 'cross', left: 'exit', leaving: 'exit', unknown: 'warning'};

export function topology(nodes) {
  // In a large cluster, Raft members and failed nodes come before healthy clients.
  const rank = n => n.role !== 'client' ? 0 : n.state !== 'alive' ? 1 : 2;
  const drawn = new Set(nodes.toSorted((a, b) => rank(a) - rank(b)).slice(0, MAX_NODES));
  const leader = nodes.find(n => n.role === 'leader'), ring = nodes.filter(n => drawn.has(n) && n !== leader);
  const cx = WIDTH / 2, cy = HEIGHT / 2 - 12, rx = 200, ry = 122, crowded = ring.length > 9, radius = crowded ? 15 : 23;
  const placed = ring.map((n, i) => {
    const angle = 2 * Math.PI * (i + 0.5) / ring.length - Math.PI / 2;
    return {...n, x: Math.round(cx + rx * Math.cos(angle)), y: Math.round(cy + ry * Math.sin(angle)), r: radius};
  });
  const look = n => n.state !== 'alive' ? n.state : n.fault ? 'unknown' : n.role;
  const all = leader ? [...placed, {...leader, x: cx, y: cy, r: 30}] : placed;
  return h('svg.topology',
    {class: crowded && 'crowded', viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: 'img',
      'aria-label': 'The nodes and their roles, as in the table of nodes'},
    h('ellipse.orbit', {cx, cy, rx, ry}),
    leader ? placed.filter(n => n.role !== 'client').map(n => h('path.link', {key: n.name, class: look(n), d: `M${cx} ${cy}L${n.x} ${n.y}`}))
      : h('text.vacant', {x: cx, y: cy + 5}, 'no leader'),
    all.toSorted((a, b) => a.name < b.name ? -1 : 1).map(n => h('g.node',
      {key: n.name, class: look(n), 'data-node': n.name, transform: `translate(${n.x} ${n.y})`},
      h('title', `${n.name}: ${n.role}, ${n.fault ?? n.state}`),
      n === all.at(-1) && leader && h('circle.halo', {key: 'halo', r: n.r + 7}),
      h('circle.disc', {r: n.r}),
      h('path.symbol', {d: outlines[symbols[look(n)] ?? 'warning'], transform: `scale(${n.r / 24}) translate(-12 -12)`}),
      h('text.name', {y: n.r + (n.role === 'leader' ? 24 : 17)}, clip(n.name, crowded ? 12 : 18)),
      h('text.role', {y: n.r + (n.role === 'leader' ? 38 : 31)}, n.state === 'alive' && !n.fault ? n.role : `${n.role}, ${n.fault ?? n.state}`))),
    nodes.length > drawn.size && h('text.role', {x: cx, y: HEIGHT - 2}, `and ${plural(nodes.length - drawn.size, 'more node')}`));
}
