// The report on a key: why it is throttled, its limits, its usage over time and recent changes.

const STEPS = { hour: 3600e3, day: 86400e3 }; // the milliseconds of one bar
let chartsBy = "hour";

// utc formats an instant as "2026-03-01 14:00", or only its date.
const utc = (ms, by) =>
  new Date(ms).toISOString().slice(0, by === "day" ? 10 : 16).replace("T", " ");

// redraw replaces an element's children only if their data has changed, which preserves a text
// selection.
function redraw(e, data, children) {
  const json = JSON.stringify(data);
  if (e.drawn === json) return;
  e.drawn = json;
  e.replaceChildren(...children());
}

function drawKeys() {
  const keys = D.keys || [];
  $("keys").hidden = keys.length === 0;
  update("keys", keys, (k) => k.budget + "\n" + k.key, buildKey, fillKey, "");
}

function buildKey(k) {
  const li = make("li", "report");
  const title = make("h2");
  title.append(make("span", "verdict"), make("bdi", "", k.key), make("span", "soft context"));
  const usage = make("div", "usage");
  const head = make("div", "usage-head");
  head.append(make("h3", "", "Usage"));
  for (const [by, label] of [["hour", "Hours"], ["day", "Days"]]) {
    const button = make("button", "", label);
    button.type = "button";
    button.value = by;
    button.onclick = () => {
      chartsBy = by;
      drawKeys();
    };
    head.append(button);
  }
  usage.append(head, make("div", "charts"), make("div", "audit"));
  const details = make("div");
  details.append(make("h3", "", "Limits"), make("ol", "rows key-limits"));
  li.append(title, make("p", "explanation"), details, usage);
  return li;
}

// keyVerdict returns the class and the text of a key's badge.
function keyVerdict(k) {
  if (k.shadow) return ["ok", "Shadow mode, " + (k.would_throttle ? "over limit" : "within limit")];
  if (k.limits.some((l) => l.reason === "blocked")) return ["down", "Blocked"];
  if (k.throttled) return ["at_risk", "Throttled"];
  const unknown = k.limits.some((l) => l.amount === BY_REQUEST && l.spent + l.leased > 0);
  return ["ok", unknown ? "Limit unknown" : "Not throttled"];
}

function fillKey(li, k) {
  const at = (name) => li.querySelector("." + name);
  const [style, verdict] = keyVerdict(k);
  at("verdict").className = "verdict " + style;
  say(at("verdict"), verdict);
  say(at("context"), "key of " + k.budget + (k.plan ? ", plan " + k.plan : ""));
  say(at("explanation"), k.explanation);
  const rows = k.limits.map((l) => ({ ...l, clears_in_ms: undefined, status: limitStatus(l) }));
  redraw(at("key-limits"), rows, () => rows.map((l) => keyLimit(k, l)));
  for (const button of at("usage-head").querySelectorAll("button")) {
    button.setAttribute("aria-pressed", String(button.value === chartsBy));
  }
  const series = (k.usage || []).filter((s) => s.by === chartsBy);
  redraw(at("charts"), [chartsBy, series], () => series.length ? series.map(chart) :
    [make("p", "soft", "There is no usage history by " + chartsBy + " for this key.")]);
  redraw(at("audit"), [k.changes], () => auditRecords(k.changes));
}

function limitStatus(l) {
  if (!l.reason) return "";
  if (l.reason === "blocked") return "blocked";
  if (l.reason === "opening") return "opens in " + span(l.clears_in_ms);
  return l.slots ? "exhausted" : "clears in " + span(l.clears_in_ms);
}

function keyLimit(k, l) {
  const li = make("li");
  const name = make("span", "name");
  const parent = l.budget === k.budget ? "" : "parent budget " + l.budget +
    (l.key ? ", key " + l.key : ", all keys together");
  name.append(make("b", "", limitText(l, l.amount)),
    make("div", "soft small", [parent, l.setting].filter(Boolean).join("; ")));
  const bar = make("span", l.reason && !k.shadow ? "use stacked full" : "use stacked");
  bar.setAttribute("aria-hidden", "true");
  const whole = Math.max(1, l.amount, l.spent + l.leased + l.left);
  for (const [kind, n] of [["leased", l.spent + l.leased], ["", l.spent]]) {
    const fill = make("i", kind);
    fill.style.width = 100 * n / whole + "%";
    bar.append(fill);
  }
  const status = make("span", k.shadow ? "right soft" : "right bad", l.status);
  li.append(name, status, bar, make("span", "small counts",
    amountOf(l.spent, l.metric) + " spent, " + amountOf(l.leased, l.metric) + " leased" +
    (l.amount === BY_REQUEST ? "" : ", " + amountOf(l.left, l.metric) + " remaining")));
  return li;
}

// chart draws a series as bars. Pointing at a bar, or tapping it, shows its value in the caption.
function chart(s) {
  const peak = Math.max(...s.used);
  const peakText = amountOf(peak, s.metric) + " per " + s.by;
  const total = s.used.reduce((sum, n) => sum + n, 0);
  const time = (i) => utc(s.start_ms + i * STEPS[s.by], s.by);
  const summary = withUnit(total, s.metric) + " in the last " + count(s.used.length, s.by) +
    (s.uncertain ? " (plus " + amountOf(s.uncertain, s.metric) + " uncertain)" : "") +
    (s.incomplete ? " (incomplete: the history was full)" : "");
  const figure = make("figure", "chart");
  const caption = make("figcaption", "", summary);
  const bars = make("div", "bars");
  bars.setAttribute("role", "img");
  bars.setAttribute("aria-label", summary + ", at most " + peakText);
  bars.append(...s.used.map((n, i) => {
    const column = make("span");
    const bar = make("i", n > 0 ? "some" : "");
    bar.style.height = 100 * n / Math.max(1, peak) + "%";
    column.append(bar);
    column.onpointerenter = () => say(caption, time(i) + " UTC: " + withUnit(n, s.metric));
    return column;
  }));
  bars.onmouseleave = () => say(caption, summary);
  const axis = make("div", "axis");
  axis.append(make("span", "", time(0) + " UTC"),
    make("span", "", s.by === "day" ? "today" : "this hour"));
  figure.append(caption, make("div", "soft small", "peak: " + peakText), bars, axis);
  return figure;
}

// auditRecords lists the changes that the viewer may read.
function auditRecords(changes = []) {
  const list = make("ol", "rows");
  list.append(...changes.map((c) => {
    const li = make("li", "name");
    li.append(make("span", "", c.text),
      make("span", "soft small", utc(c.wall_ms) + " UTC" + (c.client ? ", by " + c.client : "")));
    return li;
  }));
  if (changes.length === 0) list.append(make("li", "none", "No changes to show."));
  return [make("h3", "", "Recent changes"), list];
}
