// The icons: strokes on a grid of 16 by 16.

const SVG = "http://www.w3.org/2000/svg";
const RING = "M8 1.75a6.25 6.25 0 1 0 0 12.5 6.25 6.25 0 0 0 0-12.5";
const STROKES = {
  alert: "M8 2 1.5 13.5h13zM8 6.5v3M8 11.5v.01",
  arrow: "M2.5 8h11M9.5 4l4 4-4 4",
  check: "m3 8.5 3.25 3.25L13 4.75",
  clock: `${RING}M8 4.75V8l2.25 1.5`,
  close: "m4 4 8 8M12 4l-8 8",
  code: "M5.25 4.25 1.5 8l3.75 3.75M10.75 4.25 14.5 8l-3.75 3.75",
  copy: "M5.75 5.75h8v8h-8zM10.25 3.5V2.25h-8v8H3.5",
  info: `${RING}M8 7.5v3.5M8 5.25v.01`,
  pen: "m10.5 2.75 2.75 2.75-7.5 7.5-3.5.75.75-3.5z",
  person: "M8 2.25a2.75 2.75 0 1 0 0 5.5 2.75 2.75 0 0 0 0-5.5M2.75 14c.5-5 10-5 10.5 0",
  search: "M7 2.25a4.75 4.75 0 1 0 0 9.5 4.75 4.75 0 0 0 0-9.5M10.5 10.5l3.5 3.5",
  seal: "M8 1.75 2.75 3.5v4.25c0 3.25 2.25 5.25 5.25 6.5 3-1.25 5.25-3.25 5.25-6.5V3.5z" +
    "M5.75 8l1.6 1.6 2.9-3.1",
  split: "M8 14V9L3.25 3.5M8 9l4.75-5.5M3 6.5V3.25h3.25M13 6.5V3.25H9.75",
  theme: "M13.75 9.5A6 6 0 1 1 6.5 2.25a4.75 4.75 0 0 0 7.25 7.25z",
};

/** @typedef {keyof typeof STROKES} IconName */

/** @param {IconName} name */
export function icon(name) {
  return drawing("icon", "0 0 16 16", STROKES[name]);
}

/** A decorative path. @param {string} kind its class @param {string} box @param {string} path */
export function drawing(kind, box, path) {
  const svg = document.createElementNS(SVG, "svg");
  svg.setAttribute("class", kind);
  svg.setAttribute("viewBox", box);
  svg.setAttribute("aria-hidden", "true");
  svg.appendChild(document.createElementNS(SVG, "path")).setAttribute("d", path);
  return svg;
}
