// Keeps a page current, or says that it is not. On any news, the page asks for itself and shows what it gets.
//
// One tab of a browser listens to the server and passes the news on to the others. Nobody listens while hidden.
"use strict";
(() => {
  const main = document.querySelector("main[data-renewal]");
  if (!main) return;

  const SCRIPT = document.currentScript.src;
  // The script is at BASE/assets/, also below the path of a proxy.
  const BASE = new URL("..", SCRIPT).pathname;
  const REFRESH = { "Treekeeper-Refresh": "1", Accept: "text/html" };
  // In milliseconds. The server sends a sign of life every 5 s; without one, the page asks, and then gives up.
  const QUIET_MAX = 8000;
  const SILENT_MAX = 18000;
  const ANSWER_MAX = 30000;
  const POLL = 2000;
  // News can be missed.
  const AGE_MAX = 60000;
  const PRESS_MAX = 15000;
  const all = (selector, root = document) => [...root.querySelectorAll(selector)];
  const header = document.querySelector("header");
  const news = document.getElementById("news");
  const channel = new BroadcastChannel(`treekeeper${BASE}`);
  const isKept = () => main.dataset.renewal === "kept";

  let generation = main.dataset.generation;
  let aliveAt = Date.now();
  let askedAt = aliveAt;
  let pressedUntil = 0;
  let hasNews = false;
  let isAsking = false;
  let isStale = false;
  let isOver = false;
  let listening = null;

  function say(text, label, address) {
    news.textContent = text;
    news.hidden = !text;
    if (label) news.append(Object.assign(document.createElement("a"), { textContent: label, href: address }));
  }

  function markStale(why) {
    if (isStale) return;
    isStale = true;
    say(`${why} This page has not been current since ${new Date(aliveAt).toLocaleString()}; reconnecting.`);
    document.body.classList.add("stale");
    for (const part of all("#parts")) part.remove();
    for (const state of all("#state")) {
      Object.assign(state, { className: "tag plain", textContent: "unknown" });
      sent.delete(state);
    }
  }

  // Gives an element new children. Those that the server sends again stay, and so does the focus. The input and the
  // open details also outlast an error page.
  const touched = new Map();
  const stateful = (parent) => all("details[id], input[id]", parent);
  const sent = new WeakMap([...header.children, ...main.children].map((part) => [part, part.outerHTML]));
  function merge(parent, fresh) {
    const mark = (element) => element.getAttribute("href") || element.textContent;
    const focused = document.activeElement;
    for (const it of stateful(parent)) touched.set(it.id, { open: it.open, value: it.value });
    const old = [...parent.children];
    const parts = [...fresh.children].map((part) => {
      sent.set(part, part.outerHTML);
      const place = old.findIndex((it) => sent.get(it) === sent.get(part));
      return place < 0 ? part : old.splice(place, 1)[0];
    });
    for (const part of old) part.remove();
    parts.forEach((part, place) => parent.children[place] === part || parent.insertBefore(part, parent.children[place]));
    for (const it of stateful(parent)) Object.assign(it, touched.get(it.id));
    if (!focused.isConnected) all("a, button, summary, input", parent).find((it) => mark(it) === mark(focused))?.focus({ preventScroll: true });
  }

  function show(page, fresh) {
    merge(header, page.querySelector("header"));
    main.className = fresh.className;
    isStale = false;
    document.body.classList.remove("stale");
    say("");
    if (!isKept()) {
      // The daemon was upgraded.
      if (!all("script", page).some((it) => it.src.endsWith(SCRIPT.split("/").pop()))) return location.reload();
      merge(main, fresh);
      Object.assign(main.dataset, fresh.dataset);
      document.title = page.title;
    } else if (main.dataset.shown && main.dataset.shown !== fresh.dataset.shown) {
      say("This preview is out of date. ", "Show the new preview", main.dataset.source);
    }
    document.dispatchEvent(new Event("renewed"));
  }

  async function renew() {
    [hasNews, isAsking, askedAt] = [false, true, Date.now()];
    try {
      const answer = await fetch(isKept() ? main.dataset.source : location.href, { headers: REFRESH, signal: AbortSignal.timeout(ANSWER_MAX) });
      if (answer.status === 401 || (answer.redirected && answer.url.includes("/login"))) return tell({ isOver: true });
      const page = new DOMParser().parseFromString(await answer.text(), "text/html");
      const fresh = page.querySelector("main[data-generation]");
      // A click is lost if its target is replaced while the button is down.
      if (answer.status === 429 || Date.now() < pressedUntil || Date.now() - askedAt > SILENT_MAX) hasNews = true;
      else if (!fresh) markStale(`The server is not responding (${answer.status}).`);
      else if (!isOver) {
        aliveAt = askedAt;
        show(page, fresh);
      }
    } catch {
      markStale("The server is not responding.");
    } finally {
      isAsking = false;
    }
  }

  // A timer also runs after a sleep, and coalesces the news.
  function tick() {
    const now = Date.now();
    if (now - aliveAt > SILENT_MAX) markStale("The server is not responding.");
    if (document.hidden || isAsking || isOver) return;
    const isPolled = isStale || main.dataset.renewal === "polled" || now - aliveAt > QUIET_MAX;
    // The refresh of a form repeats its dry runs.
    const pause = hasNews && !isKept() ? POLL / 2 : hasNews || isPolled ? POLL : AGE_MAX;
    if (now - askedAt >= pause) renew();
  }

  function hear(message) {
    if (message.isOver) {
      markStale("");
      isOver = true;
      listening?.abort();
      return say("Your session has expired. ", "Sign in", isKept() ? main.dataset.source : location.href);
    }
    hasNews ||= message.generation !== generation || Date.now() - aliveAt > SILENT_MAX;
    generation = message.generation;
    if (!hasNews && !isAsking && !isStale) aliveAt = Date.now();
  }

  function tell(message) {
    channel.postMessage(message);
    hear(message);
  }

  // Reads one stream of events, until it ends or stays silent.
  async function read(signal) {
    const silence = new AbortController();
    let timer = setTimeout(() => silence.abort(), QUIET_MAX);
    const headers = { ...REFRESH, "Last-Event-ID": generation };
    const answer = await fetch(`${BASE}api/v1/events`, { headers, signal: AbortSignal.any([signal, silence.signal]) });
    if (answer.status === 401 || answer.status === 403) return tell({ isOver: true });
    if (!answer.headers.get("content-type").includes("event-stream")) return;
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      clearTimeout(timer);
      timer = setTimeout(() => silence.abort(), QUIET_MAX);
      tell({ generation: [...chunk.value.matchAll(/^id: (.+)$/gm)].pop()?.[1] ?? generation });
    }
  }

  async function listen(signal) {
    while (!signal.aborted) {
      await read(signal).catch(() => {});
      hasNews ||= !signal.aborted;
      // Not all browsers at once.
      await new Promise((done) => setTimeout(done, POLL * (0.25 + Math.random() / 2)));
    }
  }

  function look() {
    listening?.abort();
    if (document.hidden || isOver) return;
    const { signal } = (listening = new AbortController());
    const run = () => listen(signal);
    (navigator.locks?.request(channel.name, { signal }, run) ?? run()).catch(() => {});
    tick();
  }

  channel.addEventListener("message", ({ data }) => hear(data));
  addEventListener("pointerdown", () => (pressedUntil = Date.now() + PRESS_MAX));
  for (const end of ["pointerup", "pointercancel", "contextmenu"]) addEventListener(end, () => (pressedUntil = 0));
  document.addEventListener("visibilitychange", look);
  setInterval(tick, 250);
  look();
})();
