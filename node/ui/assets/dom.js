// A small virtual DOM. Pages describe themselves with h() once a second, and patch() changes only
// what differs, so focus, selection and scroll positions survive. Strings only ever become text
// nodes and attribute values.

const SVG = 'http://www.w3.org/2000/svg';

// Characters that are invisible or reorder the text around them are shown as escapes.
const unsafe = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;
export const visible = text => text.replace(unsafe, c => '\\u' + c.charCodeAt(0).toString(16).padStart(4, '0'));

// h describes an element. The selector is "tag.class.class". Of the optional properties, "key"
// identifies the element among its siblings, "on..." are event handlers, and the rest are attributes.
export function h(selector, ...rest) {
  const [tag, ...classes] = selector.split('.');
  const hasProps = rest[0]?.constructor === Object && !rest[0].tag;
  const {key, ...props} = hasProps ? rest.shift() : {};
  props.class = [...classes, props.class].filter(Boolean).join(' ') || null;
  const children = rest.flat(Infinity).filter(c => c != null && c !== false && c !== '');
  return {tag, key, props, children: children.map(c => c.tag ? c : {tag: '#text', text: visible(String(c))})};
}

// patch makes the children of a DOM element match the descriptions.
export function patch(parent, ...children) {
  const focused = document.activeElement;
  patchChildren(parent, h('', children).children);
  if (focused?.isConnected && document.activeElement !== focused) focused.focus({preventScroll: true});
}

function patchChildren(parent, wanted) {
  const identity = v => `${v.tag} ${v.key ?? ''}`;
  const unused = Map.groupBy(parent.childNodes, el => identity(el.described));
  const elements = wanted.map(v => unused.get(identity(v))?.shift() ?? create(parent, v));
  for (const stale of unused.values()) stale.forEach(el => el.remove());
  let next = parent.firstChild;
  elements.forEach((el, i) => {
    update(el, wanted[i]);
    if (el === next) next = el.nextSibling;
    else parent.insertBefore(el, next);
  });
}

function create(parent, v) {
  if (v.tag === '#text') return document.createTextNode('');
  return v.tag === 'svg' || parent.namespaceURI === SVG ? document.createElementNS(SVG, v.tag) : document.createElement(v.tag);
}

function setValue(input, value) {
  if (input.value !== value) input.value = value; // an assignment would end an IME composition
}

function update(el, v) {
  const old = el.described;
  el.described = v;
  if (v.tag === '#text') {
    if (old?.text !== v.text) el.textContent = v.text;
    return;
  }
  for (const name in {...old?.props, ...v.props}) {
    const value = v.props[name];
    if (value === old?.props[name]) continue;
    if (name.startsWith('on')) el[name] = value;
    else if (name === 'value' && v.tag === 'input') setValue(el, value ?? '');
    else if (name === 'checked') el.checked = value;
    else if (value == null || value === false) el.removeAttribute(name);
    else el.setAttribute(name, value === true ? '' : value);
  }
  patchChildren(el, v.children);
}
