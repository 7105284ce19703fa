// Who uses the console or the dashboard: the authorization code flow of OpenID Connect with PKCE,
// or a pasted key. The key stays in this tab until it is closed.

/** @typedef {{ name: string, token: string, isLogin: boolean }} HeldKey */

const KEY = "stemedb.key";
const FLOW = "stemedb.flow";
const WRITES = "stemedb.writes";
const TIMEOUT_MS = 30_000;
/** The wait for an answer after which the page says so. */
const OVERDUE_MS = 4000;
const here = () => location.origin + location.pathname;

/** Emits `stale` for an answer that may be old, and `overdue` and `settled` around a long wait. */
export const answerEvents = new EventTarget();

/** An answer that is no success. */
export class Refusal extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @returns {HeldKey | null} */
export function heldKey() {
  return JSON.parse(sessionStorage.getItem(KEY) ?? "null");
}

/** @param {HeldKey | null} key */
export function holdKey(key) {
  sessionStorage.setItem(KEY, JSON.stringify(key));
}

/** The token of this tab's writes, by which every node shows them. */
export function heldWriteToken() {
  return sessionStorage.getItem(WRITES) ?? "";
}

/** @param {string} token */
export function holdWriteToken(token) {
  sessionStorage.setItem(WRITES, token);
}

/** Asks the node, with the key. @param {string} path @param {RequestInit} [request] */
export async function ask(path, request = {}) {
  let isOverdue = false;
  const timer = setTimeout(() => {
    isOverdue = true;
    answerEvents.dispatchEvent(new Event("overdue"));
  }, OVERDUE_MS);
  try {
    const reply = await fetchJson(path, withKey(request));
    if (reply.meta?.freshness_ms === null) answerEvents.dispatchEvent(new Event("stale"));
    return reply;
  } finally {
    clearTimeout(timer);
    if (isOverdue) answerEvents.dispatchEvent(new Event("settled"));
  }
}

/**
 * Like `ask`, for a body that is no JSON or never ends.
 *
 * @param {string} path
 * @param {RequestInit} request
 */
export function askForStream(path, request) {
  return fetchAnswer(path, withKey(request));
}

/** Sends the person to the issuer. */
export async function beginLogin() {
  if (!isSecureContext) throw new Error("A login needs HTTPS, or the address localhost.");
  await logOut();
  const { issuer, client_id, scopes } = await ask("v1/login");
  const about = await fetchJson(`${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`);
  const [state, nonce, verifier] = [random(), random(), random()];
  const flow = { state, nonce, verifier, tokenEndpoint: about.token_endpoint, view: location.hash };
  sessionStorage.setItem(FLOW, JSON.stringify(flow));
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(verifier));
  const groups = about.scopes_supported?.includes("groups") ? ["groups"] : [];
  const wanted = new Set(["openid", ...scopes ?? ["profile", "email", ...groups]]);
  const parameters = {
    response_type: "code",
    client_id,
    redirect_uri: here(),
    scope: [...wanted].join(" "),
    state,
    nonce,
    code_challenge: base64url(new Uint8Array(digest)),
    code_challenge_method: "S256",
  };
  const address = new URL(about.authorization_endpoint);
  for (const [name, value] of Object.entries(parameters)) address.searchParams.set(name, value);
  location.assign(address);
}

/** Gets a key for what the issuer sent the person back with, if it did. */
export async function endLogin() {
  const back = new URLSearchParams(location.search);
  if (!back.has("state")) return;
  const flow = JSON.parse(sessionStorage.getItem(FLOW) ?? "null");
  history.replaceState(null, "", here() + (flow?.view ?? ""));
  sessionStorage.removeItem(FLOW);
  if (back.get("state") !== flow?.state) throw new Error("This login was not started in this tab.");
  const code = back.get("code");
  if (!code) {
    throw new Error(`The issuer says: ${back.get("error_description") ?? back.get("error")}`);
  }
  const { client_id, client_secret } = await ask("v1/login");
  const form = new URLSearchParams({
    grant_type: "authorization_code",
    code,
    redirect_uri: here(),
    client_id,
    code_verifier: flow.verifier,
    ...client_secret && { client_secret },
  });
  const tokens = await fetchJson(flow.tokenEndpoint, { method: "POST", body: form });
  const { id_token, access_token } = tokens;
  // The node checks the signature; only this tab knows the nonce.
  const claims = JSON.parse(atob(id_token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")));
  if (claims.nonce !== flow.nonce) throw new Error("The issuer gave the token of another login.");
  const { name, token } = await fetchJson("v1/login", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ id_token, access_token }),
  });
  holdKey({ name: name.replace(/^login:/, ""), token, isLogin: true });
}

/** Forgets the key. That of a login ends on all nodes, too. */
export async function logOut() {
  try {
    if (heldKey()?.isLogin) await ask("v1/logout", { method: "POST" });
  } catch (error) {
    // A key that still holds is kept, so that the person can try again.
    if (!(error instanceof Refusal && error.status === 401)) throw error;
  }
  holdKey(null);
}

/** @param {RequestInit} request @returns {RequestInit} */
function withKey(request) {
  const key = heldKey();
  const headers = new Headers(request.headers);
  if (key) headers.set("authorization", `Bearer ${key.token}`);
  if (heldWriteToken()) headers.set("stemedb-write-token", heldWriteToken());
  return { ...request, headers };
}

/** @param {string} address @param {RequestInit} [request] */
async function fetchJson(address, request) {
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const signal = request?.signal ? AbortSignal.any([request.signal, timeout]) : timeout;
  const text = await (await fetchAnswer(address, { ...request, signal })).text();
  return text ? JSON.parse(text) : {};
}

/** @param {string} address @param {RequestInit} request */
async function fetchAnswer(address, request) {
  const answer = await fetch(address, request).catch(() => {
    const { origin } = new URL(address, here());
    const or = origin === location.origin
      ? ""
      : `, or does not let pages of ${location.origin} ask`;
    throw new Error(`${origin} does not answer${or}.`);
  });
  if (answer.headers.has("stemedb-stale")) answerEvents.dispatchEvent(new Event("stale"));
  if (answer.ok) return answer;
  const body = await answer.json().catch(() => ({}));
  const why = body.detail ?? body.error_description ?? body.error ?? `status ${answer.status}`;
  throw new Refusal(answer.status, why);
}

function random() {
  return base64url(crypto.getRandomValues(new Uint8Array(32)));
}

/** @param {Uint8Array} bytes */
function base64url(bytes) {
  const text = btoa(String.fromCharCode(...bytes));
  return text.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
