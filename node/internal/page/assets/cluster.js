// How the cluster is: the headline, the nodes, and who led.

const HEALTH = { ok: "OK", at_risk: "At risk", down: "Down" };
const ROLES = { leader: "leader", voter: "follower", joining: "joining",
  refused: "rejected" };
const CHANGES = 5; // that are said in words

function drawHead() {
  const verdict = $("verdict");
  verdict.hidden = false;
  verdict.className = "verdict " + D.health;
  say(verdict, HEALTH[D.health]);
  say($("summary"), D.summary);
  document.title = D.node + " – leased";
  say($("seen"), "leased, as seen by node " + D.node +
    (D.node === D.leader ? "" : " (last leader contact " + span(D.age_ms) + " ago)") + ": " +
    count(D.total.budgets, "budget") + ", " + count(D.total.sessions, "limiter") +
    " in the last 10 minutes." + (D.partial ? " This view shows what " +
    (D.client ? "client " + D.client : "any client") + " has permission to read." : "") +
    (D.scanning ? " The node is still scanning its keys." : "") +
    (D.lists_age_ms > 2000 ? " Usage was read " + span(D.lists_age_ms) + " ago." : ""));
  $("sign-in").hidden = !D.partial || Boolean(D.client);
  $("sign-in").href = HERE + "sign-in";
  const texts = D.warnings || [];
  if (texts.join("\n") !== [...$("warnings").children].map((li) => li.textContent).join("\n")) {
    $("warnings").replaceChildren(...texts.map((text) => make("li", "", text)));
  }
}

function drawMembers() {
  $("members").replaceChildren(...D.members.map((m) => {
    const li = make("li");
    const name = make("span", "name");
    name.append(make("span", m.alive ? "dot" : "dot off"), make("b", "", m.id));
    if (m.refused) name.append(make("div", "soft small", m.refused));
    const says = m.alive ? ROLES[m.role] || m.role : "unreachable";
    li.append(name, make("span", m.alive ? "right" : "right bad", says));
    return li;
  }));
}

// drawLeaders draws a lane for each node that led, and says when the leader changed.
function drawLeaders() {
  const led = D.leaders.map((l, i) => ({ ...l,
    ended: i + 1 < D.leaders.length ? D.leaders[i + 1].began_ago_ms : 0 }));
  const whole = led.length ? Math.max(1, led[0].began_ago_ms) : 1;
  const lanes = [...new Set(led.map((l) => l.leader).filter(Boolean))].sort().map((id) => {
    const lane = make("div", "lane");
    lane.append(make("span", "", id));
    for (const l of led) {
      if (l.leader && l.leader !== id) continue;
      const bar = make("i", l.leader ? "" : "gap");
      bar.style.left = 100 * (1 - l.began_ago_ms / whole) + "%";
      bar.style.width = 100 * (l.began_ago_ms - l.ended) / whole + "%";
      lane.append(bar);
    }
    return lane;
  });
  const axis = make("div", "axis");
  axis.append(make("span", "", span(whole) + " ago"), make("span", "", "now"));
  $("lanes").replaceChildren(...lanes, axis);
  const texts = led.map((l) => {
    const lasted = span(l.began_ago_ms - l.ended);
    if (!l.ended) return l.leader ? l.leader + " has been the leader for " + lasted :
      "no leader for " + lasted;
    return (l.leader ? l.leader + " was the leader" : "no leader") + " for " + lasted +
      ", until " + span(l.ended) + " ago";
  });
  $("changes").replaceChildren(...texts.reverse().slice(0, CHANGES)
    .map((text) => make("li", "soft small", text)));
}
