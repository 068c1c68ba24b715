// The list of regional limiters.

// countdown formats a duration to the second, rounded down.
function countdown(ms) {
  const s = Math.floor(ms / 1000);
  return (s < 60 ? "" : Math.floor(s / 60) + " min ") + s % 60 + " s";
}

function drawRegional() {
  const rows = D.regional || [];
  $("regions").hidden = rows.length === 0;
  update("regional", rows, (r) => String(r.session), (r) => {
    const li = make("li");
    const name = named(r.budget);
    name.append(make("div", "", process(r)), make("div", "soft small", "holder #" + r.session));
    const times = make("span", "right");
    times.append(make("div"), make("div"));
    li.append(name, make("span", "parts"), times);
    return li;
  }, (li, r) => {
    const [, parts, times] = li.children;
    const [autonomy, lastHeard] = times.children;
    parts.replaceChildren(...r.parts.map((p) =>
      make("div", "", "parts: " + amountOf(p.amount, p.metric) + " of " + limitText(p, p.of))));
    if (r.parts.length === 0) parts.append(make("div", "soft", "no parts"));
    say(autonomy, "autonomy " + (r.upper_bound ? "at most " : "") + countdown(r.autonomy_ms));
    autonomy.className = r.autonomy_ms < 1000 ? "bad" : "";
    say(lastHeard, (r.stale ? "disconnected, " : "") + "last heard " + span(r.heard_ago_ms) + " ago");
    lastHeard.className = r.stale ? "bad small" : "soft small";
  }, "");
  more("regional", rows, D.total.regional || 0, "are not listed: search by budget, client or host.");
}
