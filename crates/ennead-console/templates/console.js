// Keeps the page up to date: the server sends its content again after each change.
const main = document.querySelector("main");
const shown = new Map();
const away = document.getElementById("away");

// The cookie is valid only below a random path. Unlike cookies, this store belongs to one port.
const home = document.querySelector(".home").getAttribute("href");
if (home !== "/") localStorage.setItem("home", home);
else if (location.pathname === "/" && !location.search && localStorage.getItem("home")) location.replace(localStorage.getItem("home"));

const replace = (part) => {
  const old = document.getElementById(part.id);
  const text = part.outerHTML;
  // Do not replace a question that somebody is about to answer.
  if (!old || shown.get(part.id) === text || old.querySelector(":popover-open, .pointer")) return;
  shown.set(part.id, text);
  const focus = old.contains(document.activeElement) && document.activeElement.id;
  const checked = [...old.querySelectorAll("input:checked")].map((input) => input.id);
  const opened = [...old.querySelectorAll("details[open]")].map((details) => details.id);
  old.replaceWith(document.adoptNode(part));
  for (const id of checked) Object.assign(document.getElementById(id) ?? {}, { checked: true });
  for (const id of opened) Object.assign(document.getElementById(id) ?? {}, { open: true });
  if (focus) document.getElementById(focus)?.focus();
};

const update = (html) => [...new DOMParser().parseFromString(html, "text/html").querySelectorAll("body > [id]:not(main), main > [id]")].forEach(replace);

if (document.getElementById("charts")) {
  const refresh = async () => {
    const began = performance.now();
    const page = document.hidden ? "" : await fetch(location.href).then((it) => it.text(), () => null);
    away.hidden = page !== null;
    if (page) update(page);
    // People open the console when things are bad.
    setTimeout(refresh, Math.max(30_000, 4 * (performance.now() - began)));
  };
  setTimeout(refresh, 30_000);
}

// Shows the values of a chart at the time under the pointer, and what happened then.
main.addEventListener("pointermove", ({ target, clientX }) => {
  document.querySelector(".pointer")?.remove();
  const plot = target.closest(".plot");
  if (!plot) return;
  const make = (tag, properties, ...children) => {
    const element = Object.assign(document.createElement(tag), properties);
    element.append(...children);
    return element;
  };
  const { from, to, marks } = document.getElementById("charts").dataset;
  const box = plot.getBoundingClientRect();
  const part = (clientX - box.left) / box.width;
  const time = +from + part * (to - from);
  const distance = ([at]) => Math.abs(at - time);
  const legend = plot.closest("figure").querySelectorAll(".legend li");
  const values = JSON.parse(plot.dataset.values).flatMap((points, at) => {
    const nearest = points.reduce((one, other) => (distance(other) < distance(one) ? other : one));
    const [colour, name] = [...legend[at].children].map((it) => it.cloneNode(true));
    return distance(nearest) > Math.max(15, (to - from) / 20) ? [] : make("li", {}, colour, name, make("b", {}, nearest[1]));
  });
  const events = JSON.parse(marks).filter((it) => distance(it) < (to - from) / 50).map(([, text]) => text);
  const heads = [`${new Date(time * 1000).toISOString().slice(0, 19).replace("T", " ")} UTC`, ...events];
  const list = make("ul", { className: "card" }, ...heads.map((text) => make("li", { className: "quiet" }, text)), ...values);
  const pointer = make("div", { className: part > 0.5 ? "pointer late" : "pointer" }, list);
  pointer.style.left = `${100 * part}%`;
  plot.append(pointer);
});
main.addEventListener("pointerleave", () => document.querySelector(".pointer")?.remove());

// A hidden page does not listen, so that nothing is observed for it.
let events;
const listen = () => {
  events?.close();
  if (!main.dataset.live || document.hidden) return;
  events = new EventSource(main.dataset.live);
  events.onopen = () => { away.hidden = true; };
  events.onerror = () => { away.hidden = false; };
  events.onmessage = ({ data }) => update(data);
};
document.addEventListener("visibilitychange", listen);
listen();
