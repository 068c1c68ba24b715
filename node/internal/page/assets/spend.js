// This month's spend in the budgets that count money.

function drawSpend() {
  const reports = D.spend || [];
  $("spend").hidden = reports.length === 0;
  redraw($("spend-reports"), reports, () => reports.map(spendReport));
  const omitted = (D.total.spend || 0) - reports.length;
  say($("spend-more"), omitted > 0 ? num(omitted) + " more with lower spend: search by name." : "");
}

function spendReport(utc) {
  const s = utc.quota || utc;
  const li = make("li");
  const title = make("h3");
  title.append(named(s.budget), " ", exactDollars(s),
    make("span", "soft context", " in " + s.month + (s.zone ? " (" + s.zone + ")" : "") +
      (s.incomplete ? " (incomplete: see ‘leased usage’)" : "")));
  const tables = make("div", "breakdowns");
  tables.append(...(s.breakdowns || []).map(breakdown));
  li.append(title, tables);
  return li;
}

function breakdown(b) {
  const rows = make("ol", "rows");
  rows.append(...b.rows.map((r) => {
    const li = make("li");
    li.append(make("bdi", "name", r.name), exactDollars(r));
    return li;
  }));
  if (b.omitted) rows.append(make("li", "none", num(b.omitted) + " more"));
  const table = make("div");
  table.append(make("div", "soft small", "by " + b.by.replace(/[{}]/g, "")), rows);
  return table;
}

// exactDollars returns an element with the amount of a report or row and its estimated part. Its
// tooltip is the unrounded amount.
function exactDollars({ microdollars, estimated_microdollars: estimated, uncertain }) {
  const e = make("span", "right", dollars(microdollars));
  e.title = "$" + (microdollars / 1e6).toFixed(6);
  if (estimated) e.append(make("span", "soft small", " (" + dollars(estimated) + " estimated)"));
  if (uncertain) e.append(make("span", "soft small", " (plus " + dollars(uncertain) + " uncertain)"));
  return e;
}
