// Progressive enhancement: every page but the live tail works without this script. It inserts only
// elements that the server has rendered, and sets all other text through textContent.
"use strict";

const root = document.documentElement;
root.dataset.script = "";
try {
  if (localStorage.theme) root.dataset.theme = localStorage.theme;
} catch { /* storage is blocked: follow the system */ }

function switchTheme() {
  const dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = dark ? "light" : "dark";
  try { localStorage.theme = root.dataset.theme; } catch { /* the choice lasts for this page */ }
}

// sleep ends early when the tab is shown again, so that it does not begin with old figures.
const sleep = seconds => new Promise(resolve => {
  const done = new AbortController(), wake = () => { done.abort(); resolve(); };
  document.addEventListener("visibilitychange", wake, { signal: done.signal });
  setTimeout(wake, seconds * 1000);
});

// A node answers a page within 20 seconds, and gives up on a silent broker after about 3.
const pageSeconds = 25, outageSeconds = 7;

// fetchPage returns a page of the console with its response, which may report an error.
async function fetchPage(url, seconds, signal) {
  const signals = [AbortSignal.timeout(seconds * 1000), signal].filter(Boolean);
  try {
    const response = await fetch(url, { headers: { "X-Console-Script": "1" }, signal: AbortSignal.any(signals) });
    return { response, page: new DOMParser().parseFromString(await response.text(), "text/html") };
  } catch (cause) {
    const { node } = document.getElementById("stale").dataset;
    throw new Error(`Node ${node}, which serves it, does not answer.`, { cause });
  }
}

const failureOf = ({ response, page }) =>
  new Error(page.querySelector(".problem p")?.textContent ?? response.statusText);

// adopt replaces the notice with this id by that of a page.
function adopt(page, id) {
  const fresh = page.getElementById(id), shown = document.getElementById(id);
  if (fresh && !fresh.isEqualNode(shown)) shown.replaceWith(fresh);
}

// load fetches a page of the console. It goes to the login page if the session has ended.
async function load(url, signal) {
  const answer = await fetchPage(url, pageSeconds, signal);
  if (answer.response.status === 401) location.reload();
  if (new URL(url, location).pathname === location.pathname) adopt(answer.page, "incomplete");
  if (!answer.response.ok) throw failureOf(answer);
  return answer.page;
}

// failures has the reason for each source of updates that is failing. held has the ids of the elements
// that lag behind because they are in use.
const failures = new Map(), held = new Set();

// attempt runs one update from a source, and then says what keeps the page from showing the present.
async function attempt(source, update) {
  try {
    await update();
    failures.delete(source);
  } catch (error) {
    failures.set(source, error.message);
  }
  const stale = document.getElementById("stale");
  stale.hidden = failures.size === 0;
  stale.querySelector("p").textContent = [...new Set(failures.values())].join(" ");
  document.getElementById("paused").hidden = held.size === 0;
}

// watchOutages keeps the banner up to date on every page, whatever the person is doing there. It never
// reloads the page, which may hold a half-filled form.
async function watchOutages() {
  for (; ; await sleep(5)) {
    if (document.hidden) continue;
    await attempt("outage", async () => {
      const answer = await fetchPage("/console/outage", outageSeconds);
      if (!answer.response.ok) throw failureOf(answer);
      adopt(answer.page, "outage");
    });
  }
}

// inUse reports whether replacing an element would disturb the person.
function inUse(element) {
  const selection = getSelection();
  return element.querySelector("details[open], :is(input, select, textarea):focus, :active") !== null ||
    !selection.isCollapsed && selection.containsNode(element, true);
}

// replace puts a fresh element in the place of one that is not in use. It keeps the focus and the scroll positions.
function replace(element, fresh) {
  held.delete(element.id);
  if (!fresh) throw new Error("Its content has changed. Reload it.");
  if (fresh.isEqualNode(element)) return;
  if (inUse(element)) return held.add(element.id);
  const identity = e => [e.tagName, e.href, e.form?.getAttribute("action"), e.name, e.value].join();
  const focused = element.contains(document.activeElement) && identity(document.activeElement);
  const scrolled = [...element.querySelectorAll(".scroll")].map(box => box.scrollLeft);
  element.replaceWith(fresh);
  fresh.querySelectorAll(".scroll").forEach((box, i) => { box.scrollLeft = scrolled[i] ?? 0; });
  if (focused) [...fresh.querySelectorAll("*")].find(e => identity(e) === focused)?.focus({ preventScroll: true });
}

// refresh keeps the elements that have an id and data-refresh="SECONDS" up to date. It cannot load a
// page that answers an action, because its URL is that of the action.
async function refresh() {
  for (let live; (live = [...document.querySelectorAll("[data-refresh]")]).length > 0;) {
    await sleep(Math.min(...live.map(element => Number(element.dataset.refresh))));
    if (document.hidden) continue;
    await attempt("page", async () => {
      if (root.dataset.answersAction === "true") throw new Error("It shows the state at the time of your action.");
      const page = await load(location.href);
      for (const element of live) if (element.isConnected) replace(element, page.getElementById(element.id));
    });
  }
}

// refreshFrom keeps an element up to date whose content is slow, and so comes from another page.
async function refreshFrom({ id, dataset: { source, loaded } }) {
  for (let wait = loaded === "true" ? 10 : 0; ; wait = 10) {
    await sleep(wait);
    if (wait > 0 && document.hidden) continue;
    await attempt(source, async () => {
      const content = (await load(source)).getElementById(id).childNodes;
      const element = document.getElementById(id), fresh = element.cloneNode();
      fresh.append(...content);
      replace(element, fresh);
    });
  }
}

const maxTailRows = 200, maxChoices = 60;

// follow continues a live tail or a search. Each response names the URL of the next step.
async function follow(card) {
  const tail = card.dataset.follow === "tail";
  const button = document.getElementById("follow"), status = document.getElementById("scan-status");
  const rows = card.querySelector("tbody"), records = rows.getElementsByClassName("record");
  let running = null, scanned = Number(card.dataset.scanned);
  const show = () => {
    button.textContent = running ? button.dataset.stop : button.dataset.start;
    document.getElementById("following").hidden = !running;
  };
  const stop = () => { running?.abort(); running = null; show(); };
  const step = async signal => {
    const next = (await load(card.dataset.next, signal)).getElementById(card.id);
    const found = next.querySelectorAll("tbody tr");
    if (tail) rows.prepend(...found); else rows.append(...found);
    while (tail && records.length > maxTailRows) rows.lastElementChild.remove();
    const choices = document.querySelector("#columns .choices");
    const known = [...choices.querySelectorAll("input")].map(box => box.value);
    for (const box of next.ownerDocument.querySelectorAll("#columns .choices input")) {
      if (known.length < maxChoices && !known.includes(box.value)) choices.append(box.parentElement);
    }
    scanned += Number(next.dataset.scanned);
    card.dataset.next = next.dataset.next;
    card.querySelector(".scroll").hidden = records.length === 0;
    card.querySelector(".empty").replaceWith(next.querySelector(".empty"));
    card.querySelector(".empty").hidden = records.length > 0;
    card.querySelector(":scope > .card-foot").replaceWith(next.querySelector(".card-foot"));
    card.querySelector(".notes").replaceWith(next.querySelector(".notes"));
    status.textContent = `${records.length} shown, ${scanned.toLocaleString("en")} read`;
  };
  const start = async () => {
    const { signal } = running = new AbortController();
    const enough = records.length + Number(card.dataset.wanted);
    show();
    try {
      while (card.dataset.next && (tail || records.length < enough)) {
        if (!document.hidden || !tail) await step(signal);
        if (tail) await sleep(1);
        signal.throwIfAborted();
      }
    } catch (error) {
      if (signal.aborted) return;
      status.textContent = error.message;
    }
    stop();
    button.hidden = !card.dataset.next;
  };
  button.hidden = false;
  if (tail) card.addEventListener("record-opened", stop); // or new rows would push the record away
  button.addEventListener("click", () => running ? stop() : start());
  start();
}

// showParts fills an opened row with the key, value and headers from the record's own page.
async function showParts(opened, url) {
  const box = opened.querySelector(".parts");
  opened.querySelector(".own-page").href = url;
  try {
    const parts = (await load(url)).querySelectorAll(".record-part");
    parts.forEach(part => part.removeAttribute("id")); // several records may be open
    box.replaceChildren(...parts);
  } catch (error) {
    box.textContent = error.message;
  }
}

function toggleRecord(row) {
  const link = row.querySelector("a"), wasOpen = link.ariaExpanded === "true";
  link.ariaExpanded = String(!wasOpen);
  if (wasOpen) return row.nextElementSibling.remove();
  const opened = document.getElementById("opened").content.firstElementChild.cloneNode(true);
  opened.cells[0].colSpan = row.cells.length;
  row.after(opened);
  row.dispatchEvent(new Event("record-opened", { bubbles: true }));
  showParts(opened, link.href);
}

// A click with a modifier key is left to the browser, which opens the record's page in a new tab.
addEventListener("click", event => {
  const row = event.target.closest("tr.record"), view = event.target.closest(".opened .segments a");
  if (!(row || view) || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  if (view) showParts(view.closest(".opened"), view.href);
  else if (event.target.closest("a") || getSelection().isCollapsed) toggleRecord(row);
});

// inspect shows in a chart's legend the values under the pointer, or else the latest.
function inspect(svg, x) {
  const chart = svg.closest(".chart"), cursor = svg.querySelector(".cursor");
  const points = JSON.parse(chart.dataset.points), box = svg.getBoundingClientRect();
  const at = (x - box.left) / box.width * svg.viewBox.baseVal.width;
  const point = x === null ? null : points.reduce((a, b) => Math.abs(b.x - at) < Math.abs(a.x - at) ? b : a, points[0]);
  cursor.setAttribute("visibility", point ? "visible" : "hidden");
  for (const end of ["x1", "x2"]) cursor.setAttribute(end, point?.x ?? 0);
  chart.querySelector(".when").textContent = point?.t ?? "";
  chart.querySelectorAll(".legend strong").forEach((value, i) => { value.textContent = point?.v[i] ?? value.dataset.latest; });
}

addEventListener("pointermove", ({ target, clientX }) => {
  const svg = target.closest?.(".plot svg");
  if (svg) inspect(svg, clientX);
});
addEventListener("pointerout", ({ target }) => {
  const svg = target.closest?.(".plot svg");
  if (svg) inspect(svg, null);
});

const closeMenu = () => document.querySelector("details.menu[open]")?.removeAttribute("open");

addEventListener("click", ({ target }) => {
  if (target.closest("[data-theme-switch]")) switchTheme();
  if (target.closest("[data-back]")) history.back();
  if (!target.closest("details.menu") || target.closest("a")) closeMenu();
  target.closest("[data-menu]")?.setAttribute("aria-expanded", document.querySelector(".sidebar").classList.toggle("open"));
});

addEventListener("change", ({ target }) => {
  if (target.matches("form.toolbar:not([method=post], [data-manual]) :is(select, [type=checkbox])")) target.form.requestSubmit();
});

addEventListener("keydown", event => {
  if (event.key === "Escape") closeMenu();
  if (event.key === "Escape") document.querySelector("[data-escape]")?.click();
  const search = document.querySelector("input[type=search]");
  if (event.key === "/" && search && !event.target.matches("input, textarea, select") && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    search.select();
  }
});

addEventListener("DOMContentLoaded", () => {
  if (document.getElementById("outage")) watchOutages();
  refresh();
  document.querySelectorAll("[data-source]").forEach(refreshFrom);
  const card = document.querySelector("[data-follow]");
  if (card) follow(card);
});
