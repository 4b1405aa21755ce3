// Keeps a page up to date; every page works without it.
//
// One tab of a browser listens to the server and passes the news on to the others. Nobody listens while hidden.
"use strict";
(() => {
  // The script is at BASE/assets/, also below the path of a proxy.
  const BASE = new URL("..", document.currentScript.src).pathname;
  const CHANNEL = `treekeeper${BASE}`;
  const WAIT_MIN = 1000;
  const WAIT_MAX = 60000;
  // News can be missed, and an answer may be older than the news: nothing stays wrong for longer.
  const RENEW_MS = 60000;
  const PRESS_MAX = 30000;
  // The server's clock may be ahead of the browser's.
  const SKEW_SECONDS = 5;
  const all = (selector, root = document) => [...root.querySelectorAll(selector)];
  const parse = async (answer) => new DOMParser().parseFromString(await answer.text(), "text/html");
  const news = document.getElementById("news");
  const channel = new BroadcastChannel(CHANNEL);
  let stop = null;
  // The generation of what is shown: the server names what changed after it.
  let last = document.getElementById("main").dataset.generation;
  let isOver = false;

  function say(text) {
    news.textContent = text;
    news.hidden = !text;
  }

  // Times are read as ages, and commands can be copied.
  function span(seconds) {
    if (seconds < 90) return `${Math.floor(seconds)} s`;
    if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
    if (seconds < 129600) return `${Math.round(seconds / 3600)} h`;
    return `${Math.round(seconds / 86400)} days`;
  }
  function age(time) {
    const seconds = (Date.now() - Date.parse(time.dateTime)) / 1000;
    if (Number.isNaN(seconds)) return null;
    if (time.classList.contains("end")) return seconds < 0 ? `for another ${span(-seconds)}` : `until ${span(seconds)} ago`;
    return seconds < -SKEW_SECONDS ? `in ${span(-seconds)}` : `${span(Math.max(seconds, 0))} ago`;
  }
  function date() {
    for (const time of all("time")) {
      time.title ||= time.textContent;
      time.textContent = age(time) ?? time.title;
    }
  }
  function dress(root) {
    date();
    for (const command of all(".command", root)) {
      const button = document.createElement("button");
      button.type = "button";
      button.className = "plain";
      button.textContent = "Copy";
      button.addEventListener("click", async () => {
        await navigator.clipboard.writeText(command.querySelector("code").textContent);
        button.textContent = "Copied";
      });
      command.append(" ", button);
    }
  }

  // Puts a new part of the page in the place of the old one; what is open or focused stays so, and what the server sends
  // again as it was is left alone.
  const sent = new WeakMap();
  function replace(old, fresh) {
    if (sent.get(old) === fresh.innerHTML) return;
    sent.set(fresh, fresh.innerHTML);
    const focused = old.contains(document.activeElement) ? document.activeElement : null;
    for (const details of all("details[id]", old)) {
      const same = fresh.querySelector(`#${details.id}`);
      if (same) same.open = details.open;
    }
    old.replaceWith(fresh);
    dress(fresh);
    const mark = focused && (focused.getAttribute("href") || focused.textContent);
    const same = mark && all("a, button, summary", fresh).find((it) => mark === (it.getAttribute("href") || it.textContent));
    if (same) same.focus({ preventScroll: true });
  }

  // A click is lost if its target is replaced or moved while the button is down. A release can go unreported, as
  // behind a context menu, so a press delays the news only for a while.
  let pressedUntil = 0;
  addEventListener("pointerdown", () => (pressedUntil = Date.now() + PRESS_MAX));
  for (const end of ["pointerup", "pointercancel", "contextmenu"]) addEventListener(end, () => (pressedUntil = 0));

  let due = null;
  const topics = new Set();
  function renew(changed) {
    changed.forEach((topic) => topics.add(topic));
    // News come in groups.
    due ??= setTimeout(async () => {
      due = null;
      const asked = new Set(topics);
      topics.clear();
      const isAsked = (part) => asked.has("all") || part.dataset.live.split(" ").some((topic) => asked.has(topic));
      const parts = all("[data-live]").filter(isAsked);
      if (!parts.length || document.hidden || isOver) return;
      try {
        const answer = await fetch(location.href, { headers: { Accept: "text/html" } });
        if (answer.redirected || answer.status === 401) return tell({ over: true });
        if (!answer.ok) return;
        const page = await parse(answer);
        if (Date.now() < pressedUntil) return renew([...asked]);
        for (const part of parts) {
          const fresh = page.getElementById(part.id);
          if (fresh) replace(part, document.adoptNode(fresh));
        }
      } catch {
        // Whoever listens says that the server is away.
      }
    }, 200);
  }

  function hear(message) {
    if (message.over) {
      isOver = true;
      stop?.abort();
      say("Your session has expired. ");
      const link = document.createElement("a");
      link.href = location.href;
      link.textContent = "Sign in";
      news.append(link);
    } else if (message.lost) {
      say("The server is not responding. This page shows the last known state; reconnecting.");
    } else if (message.found) {
      say("");
    }
    if (message.last) last = message.last;
    if (message.changed) renew(message.changed);
  }
  function tell(message) {
    channel.postMessage(message);
    hear(message);
  }

  async function read(body) {
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      text += value;
      const events = text.split("\n\n");
      text = events.pop();
      for (const event of events) {
        const id = /^id: (.+)$/m.exec(event);
        const data = /^data: (.+)$/m.exec(event);
        if (id && data) tell({ last: id[1], changed: JSON.parse(data[1]) });
      }
    }
  }

  async function listen(signal) {
    let wait = WAIT_MIN;
    while (!signal.aborted && !isOver) {
      try {
        const answer = await fetch(`${BASE}api/v1/events`, { signal, headers: { "Last-Event-ID": last } });
        if (answer.status === 401 || answer.status === 403) return tell({ over: true });
        if (answer.ok) {
          wait = WAIT_MIN;
          tell({ found: true });
          await read(answer.body);
        }
      } catch {
        if (signal.aborted) return;
        tell({ lost: true });
      }
      // Not all browsers at once.
      await new Promise((done) => setTimeout(done, wait * (0.5 + Math.random())));
      wait = Math.min(2 * wait, WAIT_MAX);
    }
  }

  function look() {
    stop?.abort();
    stop = null;
    if (document.hidden || isOver) return;
    const { signal } = (stop = new AbortController());
    const isOnlyOne = navigator.locks?.request(CHANNEL, { signal }, () => listen(signal));
    (isOnlyOne ?? listen(signal)).catch(() => {});
  }

  channel.addEventListener("message", ({ data }) => hear(data));
  for (const part of all("[data-live]")) sent.set(part, part.innerHTML);
  dress(document);
  // The command of a form follows its fields.
  let chosen = null;
  async function respell({ target: { form } }) {
    const command = document.getElementById("command");
    if (!command) return;
    command.textContent = "";
    const address = (chosen = `${form.action}?${new URLSearchParams(new FormData(form))}`);
    const page = await parse(await fetch(address));
    if (address === chosen) command.textContent = page.getElementById("command")?.textContent;
  }
  for (const field of all(".order :is(select, #path, #host)")) field.addEventListener("change", respell);
  setInterval(date, 15000);
  // Who has not logged in learns nothing.
  if (!document.querySelector("[data-live]")) return;
  setInterval(() => renew(["all"]), RENEW_MS);
  document.addEventListener("visibilitychange", () => {
    look();
    if (!document.hidden) renew(["all"]);
  });
  look();
})();
