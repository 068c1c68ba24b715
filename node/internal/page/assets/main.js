// Asks for the data, and takes keys.

const EVERY = 2000; // milliseconds between two questions
let D = null; // the latest data
let heard = Date.now(); // when it came
let paused = false;
let timer = 0;
let asked = 0; // numbers the questions: only the latest is of interest

function draw() {
  drawHead();
  drawKeys();
  drawSpend();
  drawLimits();
  drawRegional();
  drawHolders();
  drawDenials();
  drawMembers();
  drawLeaders();
  $("main").hidden = false;
}

// refuse says why this viewer is shown nothing. It stays so until he signs in, which begins at an
// address.
function refuse(why, at) {
  D = null;
  document.body.className = "refused";
  $("verdict").hidden = $("main").hidden = true;
  say($("summary"), why[0].toUpperCase() + why.slice(1).trimEnd() + ".");
  say($("seen"), "");
  $("warnings").replaceChildren();
  $("sign-in").hidden = false;
  $("sign-in").href = at;
}

// refusal returns why an answer has no data, and where to sign in; undefined: it has, or there is
// no telling. The node gives its reasons as text. Whoever else asks for a sign-in stands between.
async function refusal(answer) {
  const kind = answer.headers.get("Content-Type") || "";
  const closed = answer.status === 401 || answer.status === 403;
  if (closed && kind.startsWith("text/plain")) return [await answer.text(), HERE + "sign-in"];
  if (closed || answer.type === "opaqueredirect" || answer.ok && kind.startsWith("text/html")) {
    return ["your session at the proxy in front of this node has expired", address(searched())];
  }
}

// CREDENTIAL finds an Authorization header or its value, which may follow the name of a budget.
const CREDENTIAL =
  /^(\S+\s+)??((?:authorization:\s*\S|bearer\s+\S|basic\s+(?!authorization:|bearer\s|basic\s)(\S+)).*)$/i;

// isBasic reports whether a text is base64 for user:password, which may be incomplete. Otherwise
// "basic" before it is the name of a budget.
function isBasic(text) {
  try {
    const digits = text.replace(/=+$/, "");
    return atob(digits.length % 4 === 1 ? digits.slice(0, -1) : digits).includes(":");
  } catch {
    return false;
  }
}

// searchText returns the text to search for. The node replaces a secret by its hashes first, because
// the text becomes part of URLs.
async function searchText() {
  const text = $("find").value.trim();
  // A link to a key of the budget "bearer" is no secret, and the URL has it already.
  if (text === searched() && $("find").type !== "password") return text.slice(0, 256);
  const [, budget = "", secret, basic] =
    $("find").type === "password" ? [text, "", text] : CREDENTIAL.exec(text) || [];
  if (!secret || basic && !isBasic(basic)) return text.slice(0, 256);
  const answer = await fetch(location.origin + HERE + "conceal",
    { method: "POST", body: secret, signal: AbortSignal.timeout(5000), redirect: "manual" });
  if (!answer.ok || !answer.headers.get("Content-Type").startsWith("text/plain")) return searched();
  return budget + await answer.text();
}

// hideInput turns the search field into one for a secret, or back. It clears a secret.
function hideInput(hide) {
  if ($("find").type === "password") $("find").value = "";
  $("find").type = hide ? "password" : "search";
  $("secret").setAttribute("aria-pressed", String(hide));
}

async function ask() {
  clearTimeout(timer);
  const mine = ++asked;
  try {
    const text = await searchText();
    if (mine !== asked) return;
    if (text !== searched()) history.replaceState(null, "", address(text));
    const answer = await fetch(location.origin + HERE + "overview.json?find=" +
      encodeURIComponent(text), { signal: AbortSignal.timeout(5000), redirect: "manual" });
    const refused = await refusal(answer);
    if (refused) {
      if (mine === asked) refuse(...refused);
      return;
    }
    if (!answer.ok) throw new Error(await answer.text());
    const data = await answer.json();
    if (mine !== asked) return;
    D = data;
    heard = Date.now();
    document.body.className = "";
    draw();
  } catch {
    if (mine !== asked) return;
    document.body.classList.add("stale");
    $("verdict").hidden = false;
    $("verdict").className = "verdict down";
    say($("verdict"), "No response");
    say($("summary"), "This node is not responding.");
    if (D) say($("seen"), "The data below is " + span(Date.now() - heard) + " old.");
  }
  if (!paused && !document.hidden) timer = setTimeout(ask, EVERY);
}

// search finds what has a text in its name. "Back" leads to what was shown before.
function search(text) {
  if (text !== searched()) history.pushState(null, "", address(text));
  hideInput(false);
  $("find").value = text;
  ask();
}

// follow shows what the page's address says.
function follow() {
  hideInput(false);
  $("find").value = searched();
  ask();
}

$("find").addEventListener("input", () => {
  clearTimeout(timer);
  timer = setTimeout(ask, 150);
});
addEventListener("popstate", follow);
$("secret").onclick = () => {
  hideInput($("find").type !== "password");
  $("find").focus();
  ask();
};
$("pause").onclick = () => {
  paused = !paused;
  $("pause").setAttribute("aria-pressed", String(paused));
  $("pause").textContent = paused ? "Resume" : "Pause";
  if (paused) clearTimeout(timer);
  else ask();
};
document.addEventListener("visibilitychange", () => document.hidden || paused || ask());
document.addEventListener("keydown", (e) => {
  if (e.ctrlKey || e.metaKey || e.altKey) return;
  if (e.key === "/" && document.activeElement !== $("find")) {
    e.preventDefault();
    $("find").focus();
  } else if (e.key === "Escape" && $("find").value) {
    search("");
  }
});
follow();
