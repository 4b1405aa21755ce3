// Shows times as ages, copies commands, and lets the command of a form follow its fields. Every page works without it.
"use strict";
(() => {
  // The server's clock may be ahead of the browser's.
  const SKEW_SECONDS = 5;
  const AGES_MS = 15000;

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

  function showAges() {
    for (const time of document.querySelectorAll("time")) {
      time.title ||= time.textContent;
      time.textContent = age(time) ?? time.title;
    }
  }

  function decorate() {
    showAges();
    for (const command of document.querySelectorAll(".command:not(:has(button))")) {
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

  const COMMAND_FIELDS = ".order :is(select, #path, #host)";
  let requested = null;
  async function updateCommand({ target }) {
    const command = document.getElementById("command");
    if (!command || !target.matches(COMMAND_FIELDS)) return;
    command.textContent = "";
    const address = `${target.form.action}?${new URLSearchParams(new FormData(target.form))}`;
    requested = address;
    const page = new DOMParser().parseFromString(await (await fetch(address)).text(), "text/html");
    if (address === requested) command.textContent = page.getElementById("command")?.textContent;
  }

  // A link to more of a form's plan leads to the same form, which then has what was typed.
  function keepReason({ target }) {
    const link = target.closest(".root a, .more a");
    const reason = document.getElementById("reason");
    if (!link || !reason || link.pathname !== location.pathname) return;
    const parameters = new URLSearchParams(link.search);
    parameters.set("reason", reason.value);
    link.search = parameters;
  }

  // This waits for live.js, which must first see the page as the server has sent it.
  document.addEventListener("DOMContentLoaded", decorate);
  document.addEventListener("renewed", decorate);
  document.addEventListener("change", updateCommand);
  document.addEventListener("click", keepReason);
  // After Back, the browser restores the fields of a form without an event, and only after this one.
  addEventListener("pageshow", () => setTimeout(() => {
    const isEdited = (field) => (field.options ? !field.selectedOptions[0].defaultSelected : field.value !== field.defaultValue);
    const target = [...document.querySelectorAll(COMMAND_FIELDS)].find(isEdited);
    if (target) updateCommand({ target });
  }));
  setInterval(showAges, AGES_MS);
})();
