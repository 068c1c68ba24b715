// Numbers, times and reasons, as people say them.

const $ = (id) => document.getElementById(id);
const num = (n) => n.toLocaleString("en-US");
const count = (n, thing) => num(n) + " " + thing + (n === 1 ? "" : "s");

const MONEY = "microdollars";
// BY_REQUEST is the amount of a limit whose requests carry their own amounts.
const BY_REQUEST = 2 ** 52;

// dollars formats microdollars in cents, or exactly if they are less than a dollar.
const dollars = (n) => "$" + (n / 1e6).toLocaleString("en-US",
  { minimumFractionDigits: 2, maximumFractionDigits: n < 1e6 ? 6 : 2 });

// amountOf formats an amount of a metric, and withUnit adds the metric's name where it is needed.
const amountOf = (n, metric) => metric === MONEY ? dollars(n) : num(n);
const withUnit = (n, metric) => metric === MONEY ? dollars(n) : num(n) + " " + metric;

// limitText describes a limit, such as "tokens per minute". With an amount, that comes first.
function limitText(l, amount) {
  if (amount === BY_REQUEST) return l.text + ", as each request sets";
  if (amount === undefined) return l.text;
  if (l.metric === MONEY) return dollars(amount) + l.text.slice(l.text.indexOf(" "));
  return num(amount) + " " + l.text;
}

// span returns a duration with one unit.
function span(ms) {
  const s = ms / 1000;
  if (s < 0.1) return "a moment";
  if (s < 1) return s.toFixed(1) + " s";
  if (s < 100) return Math.round(s) + " s";
  if (s < 6000) return Math.round(s / 60) + " min";
  if (s < 172800) return Math.round(s / 3600) + " h";
  return Math.round(s / 86400) + " days";
}

const REASONS = {
  used_up: "exhausted",
  shared: "the remaining credits are held back for other tenants",
  opening: "the limit is new and is waiting for older leases to expire",
  too_large: "the request exceeds the limit's capacity",
  blocked: "the limit is blocked",
};

// part returns a share in percent. Only what is full is 100 %.
function part(used, of) {
  const p = 100 * used / Math.max(1, of);
  return (p > 99 && p < 100 ? 99 : p > 0 && p < 1 ? 1 : Math.round(p)) + " %";
}

// HERE is where the page is, which a proxy may have below a path, with or without a slash behind
// it.
const HERE = location.pathname.replace(/\/?$/, "/");

// The text that is searched for is in the page's address: it outlives a reload, and can be sent to
// somebody.
const address = (text) => HERE + (text ? "?find=" + encodeURIComponent(text) : "");
const searched = () => (new URLSearchParams(location.search).get("find") || "").slice(0, 256);

// make returns an element. Its text is text, whatever is in it.
function make(tag, className, text) {
  const e = document.createElement(tag);
  if (className) e.className = className;
  if (text !== undefined) e.textContent = text;
  return e;
}

// say changes the text of an element only if it differs, so that screen readers are left alone.
function say(e, text) {
  if (e.textContent !== text) e.textContent = text;
}
