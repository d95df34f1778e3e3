// Keeps a page up to date while something on it is open. Whenever the server tells of an
// update, the page is fetched again, and only what is new is changed in place: so focus,
// scroll position and what somebody types stay. Nothing moves or fades.
"use strict";
(() => {
  const topic = (page) => page.querySelector('meta[name="topic"]')?.content;
  const events = "/events?topic=" + encodeURIComponent(topic(document));
  let source, later, pending, busy = false, again = false;

  // Elements with a name of their own are found again at another place; of table rows and
  // list items the first link is the name.
  const nameOf = (node) => node.nodeType !== Node.ELEMENT_NODE ? "" : node.id || node.getAttribute("aria-labelledby") ||
    (/^(TR|LI|ARTICLE)$/.test(node.nodeName) && node.querySelector("a")?.getAttribute("href")) || "";
  const same = (a, b) => a.nodeName === b.nodeName && nameOf(a) === nameOf(b);

  function update(old, fresh) {
    if (old.isEqualNode(fresh)) return;
    if (old.nodeType !== Node.ELEMENT_NODE) {
      old.data = fresh.data;
      return;
    }
    for (const { name } of [...old.attributes]) {
      if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name); // the reader opens details
    }
    for (const { name, value } of fresh.attributes) {
      if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    }
    let next = old.firstChild;
    for (const child of fresh.childNodes) {
      let found = next;
      while (found && !same(found, child)) found = nameOf(child) ? found.nextSibling : null;
      if (!found) {
        old.insertBefore(document.importNode(child, true), next);
        continue;
      }
      while (next !== found) next = remove(next);
      next = found.nextSibling;
      update(found, child);
    }
    while (next) next = remove(next);
  }

  function remove(node) {
    const next = node.nextSibling;
    node.remove();
    return next;
  }

  function show(page) {
    const main = page.querySelector("main");
    if (!main) return;
    update(document.querySelector("main"), main);
    if (document.title !== page.title) {
      document.title = page.title;
      document.querySelector("#news").textContent = page.title; // for screen readers
    }
    if (!topic(page)) {
      document.removeEventListener("visibilitychange", listen);
      stop();
    } else if (main.querySelector("[data-pending]")) { // the server does not tell when a comparison arrives
      clearTimeout(pending);
      pending = setTimeout(() => document.hidden || refresh(), 3000);
    }
  }

  async function refresh() {
    again = true;
    if (busy) return;
    busy = true;
    while (again) {
      again = false;
      try {
        const answer = await fetch(location.href, { cache: "no-cache" });
        if (!answer.ok) throw new Error(answer.statusText);
        show(new DOMParser().parseFromString(await answer.text(), "text/html"));
      } catch {
        setTimeout(refresh, 5000 + 5000 * Math.random());
      }
      await new Promise((done) => setTimeout(done, 1000 + 1000 * Math.random())); // many updates can come in a second
    }
    busy = false;
  }

  function stop() {
    clearTimeout(later);
    source?.close();
  }

  // Pages that nobody sees take no connection: browsers have few for one host.
  function listen() {
    stop();
    if (document.hidden) return;
    source = new EventSource(events);
    source.onopen = source.onmessage = refresh; // also at the beginning: something may have happened since the page was made
    source.onerror = () => {
      // It tries again by itself, unless the server refused.
      if (source.readyState === EventSource.CLOSED) later = setTimeout(listen, 30000 + 30000 * Math.random());
    };
  }

  document.addEventListener("visibilitychange", listen);
  listen();
})();
