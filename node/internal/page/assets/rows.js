// The lists of limits, holders and denials.

const SHOWN = { keys: 4, limits: 12, regional: 8, holders: 8, denials: 8 }; // rows before "Show all"
const opened = new Set(); // the lists of which all rows are shown

// update makes the rows of a list show items. A row keeps its element, and its place while somebody
// points at the list or is in it.
function update(id, items, keyOf, build, fill, none) {
  const list = $(id);
  const shown = opened.has(id) ? items : items.slice(0, SHOWN[id]);
  const old = new Map([...list.children].map((li) => [li.dataset.key, li]));
  const rest = list.matches(":hover, :focus-within");
  const taken = new Set(); // accounts of different alternatives of a rule can have one name
  const rows = shown.map((item) => {
    let key = keyOf(item);
    while (taken.has(key)) key += "\n";
    taken.add(key);
    let li = old.get(key);
    if (!li) {
      li = build(item);
      li.dataset.key = key;
    }
    old.delete(key);
    fill(li, item);
    return li;
  });
  for (const li of old.values()) li.remove();
  if (rest) rows.forEach((li) => li.isConnected || list.append(li));
  else if (rows.some((li, i) => list.children[i] !== li)) list.replaceChildren(...rows);
  if (rows.length === 0) list.replaceChildren(make("li", "none", none));
}

// more says what a list leaves out, and offers the rows that are at hand.
function more(id, items, total, rest) {
  const p = $(id + "-more");
  const hidden = opened.has(id) ? 0 : Math.max(0, items.length - SHOWN[id]);
  const left = total - items.length;
  const text = left > 0 ? num(left) + " more " + rest : "";
  const label = hidden > 0 ? "Show " + num(hidden) + " more" : "";
  if (p.dataset.said === label + text) return;
  p.dataset.said = label + text;
  p.replaceChildren();
  if (label) {
    const button = make("button", "more", label);
    button.type = "button";
    button.onclick = () => {
      opened.add(id);
      draw();
      const next = $(id).children[SHOWN[id]];
      const first = next && next.querySelector("a");
      if (first) first.focus();
    };
    p.append(button, " ");
  }
  p.append(text);
}

// searchLink returns a link that searches for a text.
function searchLink(label, text, title) {
  const link = make("a", "", label);
  link.href = address(text);
  link.title = title;
  link.onclick = (e) => {
    if (e.ctrlKey || e.metaKey || e.shiftKey) return; // it opens elsewhere
    e.preventDefault();
    search(text);
    scrollTo(0, 0);
  };
  return link;
}

// named returns links to a budget and, if there is one, to the report on its key.
function named(budget, key) {
  const name = make("span", "name");
  name.append(searchLink(budget, budget, "Show only " + budget));
  if (!key) return name;
  const both = budget + " " + key;
  const link = searchLink(key, new Blob([both]).size <= 256 ? both : key, "Show this key");
  link.className = "key";
  name.append(" ", link);
  return name;
}

// process names the process of a holder: "client web, program shop, host web-1".
function process(h) {
  return ["client", "program", "host"].filter((name) => h[name])
    .map((name) => name + " " + h[name]).join(", ");
}

function drawLimits() {
  const keyOf = (l) => [l.budget, l.key, l.metric, l.kind, l.per, l.zone, l.shadow].join("\n");
  update("limits", D.limits, keyOf, (l) => {
    const li = make("li");
    const name = named(l.budget, l.key);
    name.append(make("div", "soft small", limitText(l) + (l.keyed && l.key ? ", for this key" : "")));
    if (l.shadow) name.append(make("div", "soft small", "shadow mode: not enforced"));
    const use = make("span", "use");
    use.setAttribute("aria-hidden", "true");
    use.append(make("i"), make("b"));
    li.append(name, use, make("span", "percent right"), make("span", "amount right"),
      make("span", "ends soft right small"));
    return li;
  }, (li, l) => {
    const [, use, percent, amount, ends] = li.children;
    const idle = l.keyed && !l.key;
    use.classList.toggle("full", l.left === 0 && !idle && !l.shadow);
    use.children[0].style.width = Math.min(100, 100 * l.used / Math.max(1, l.amount)) + "%";
    use.children[1].hidden = l.ends_in_ms === undefined;
    use.children[1].style.left = (l.passed || 0) + "%";
    say(percent, idle || l.blocked ? "" : part(l.used, l.amount));
    const limit = l.amount === BY_REQUEST ? "the request's amount" : amountOf(l.amount, l.metric);
    say(amount, l.blocked ? "blocked" : idle ? limit + " for each key" :
      amountOf(l.used, l.metric) + " of " + limit +
      (l.parts ? "\n(" + amountOf(l.parts, l.metric) + " in regional shares)" : ""));
    say(ends, idle ? "none in use" : l.blocked || l.ends_in_ms === undefined ? "" :
      "resets in " + span(l.ends_in_ms));
  }, D.scanning ? "Scanning keys…" :
    D.find ? "No budget has “" + D.find + "” in its name or key." :
    D.partial ? "You do not have permission to read any budget." :
    "There are no budgets yet. Create one with ‘leased budget apply’.");
  more("limits", D.limits, D.total.limits, "with lower usage: search by name.");
}

function drawHolders() {
  const except = D.regional ? " other than parts." : ".";
  update("holders", D.holders, (h) => String(h.session), (h) => {
    const li = make("li");
    const name = named(h.budget, h.key?.replace(/^%[2-9]:/, "")); // keymatch.Display
    if (h.labels && !h.key) name.append(make("span", "soft", " " + h.labels));
    name.append(make("div", "", process(h)), make("div", "soft small"));
    li.append(name, make("span", "holdings"));
    return li;
  }, (li, h) => {
    say(li.children[0].lastChild,
      "holder #" + h.session + ", last request " + span(h.asked_ago_ms) + " ago");
    li.children[1].replaceChildren(...h.holdings.map((o) => make("div", "",
      amountOf(o.amount, o.metric) + " of " + limitText(o, o.of) +
      (o.budget === h.budget ? "" : ", of " + o.budget))));
  }, D.find ? "No holder of “" + D.find + "” has an active lease" + except :
    "There are no active leases" + except);
  more("holders", D.holders, D.total.holders, "with fewer credits: search by budget, key, client or host.");
}

function drawDenials() {
  const keyOf = (d) =>
    [d.budget, d.metric, d.kind, d.per, d.zone, d.summary, d.reason, d.shadow].join("\n");
  update("denials", D.denials, keyOf, (d) => {
    const li = make("li");
    const name = named(d.budget);
    name.append(make("div", "soft small",
      d.summary || limitText(d) + ": " + (REASONS[d.reason] || d.reason)));
    if (d.shadow) name.append(make("div", "small", "shadow mode: the requests were admitted"));
    const times = make("span", "right");
    times.append(make("div"), make("div", "soft small"));
    li.append(name, times);
    return li;
  }, (li, d) => {
    const [count, last] = li.children[1].children;
    say(count, num(d.count) + " ×");
    say(last, "last " + span(d.last_ago_ms) + " ago");
  }, D.denials_error ? "Denials are unavailable: " + D.denials_error + "." :
    "No " + (D.find ? "matching " : "") + "denials" + (D.partial ? " on budgets you can read" : "") +
    " since " + D.leader + " became the leader.");
  more("denials", D.denials, D.total.denials, "with fewer denials.");
}
