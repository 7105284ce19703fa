// The signing key of this browser: an Ed25519 key in IndexedDB that no script can export.
// A tab that `stemedb node open --dashboard` has opened signs with the key in that link instead.

/** @typedef {{ id: string, secret: CryptoKey }} StoredKey */

const DATABASE = "stemedb";
const STORE = "keys";
const OWN = "own";
const HANDED = "stemedb.signing_key";
/** What precedes the 32 bytes of an Ed25519 key in PKCS #8. */
const PKCS8_HEAD = "302e020100300506032b657004220420";

/** Why this page cannot sign, if it cannot. */
export function whyNoSigning() {
  if (isSecureContext) return undefined;
  return "This page came over plain HTTP from another machine, where browsers forbid signing and " +
    "checking signatures. Open it over HTTPS, or at localhost through an SSH tunnel.";
}

/** The key, if there is one. @returns {Promise<StoredKey | undefined>} */
export async function storedKey() {
  if (whyNoSigning()) return undefined;
  const handed = sessionStorage.getItem(HANDED);
  if (handed) return await importKey(handed);
  // A browser that stores nothing can still read.
  return await inStore("readonly", (store) => store.get(OWN)).catch(() => undefined);
}

/** The key, which is made on first use, in the form that `sign` of stemedb.js takes. */
export async function ownKey() {
  const why = whyNoSigning();
  if (why) throw new Error(why);
  const { id, secret } = await storedKey() ?? await createKey();
  /** @param {Uint8Array<ArrayBuffer>} bytes */
  const sign = async (bytes) => hexOf(await crypto.subtle.sign("Ed25519", secret, bytes));
  return { id, sign };
}

/** Signs with this key until the tab is closed. @param {string} secret 64 hex digits */
export function holdSigningKey(secret) {
  if (/^[0-9a-f]{64}$/.test(secret)) sessionStorage.setItem(HANDED, secret);
}

/** @param {string} hex @returns {Promise<StoredKey>} */
async function importKey(hex) {
  const bytes = Uint8Array.from((PKCS8_HEAD + hex).match(/../g) ?? [], (it) => parseInt(it, 16));
  const secret = await crypto.subtle.importKey("pkcs8", bytes, "Ed25519", true, ["sign"]);
  const { x = "" } = await crypto.subtle.exportKey("jwk", secret);
  const letters = atob(x.replaceAll("-", "+").replaceAll("_", "/"));
  return { id: hexOf(Uint8Array.from(letters, (letter) => letter.charCodeAt(0)).buffer), secret };
}

/** @returns {Promise<StoredKey>} */
async function createKey() {
  const made = await crypto.subtle.generateKey("Ed25519", false, ["sign"]).catch(() => {
    throw new Error("This browser cannot make Ed25519 keys. A newer release of it can.");
  });
  const { publicKey, privateKey } = /** @type {CryptoKeyPair} */ (made);
  const key = { id: hexOf(await crypto.subtle.exportKey("raw", publicKey)), secret: privateKey };
  // `add` fails if another tab was faster, and then its key counts.
  await inStore("readwrite", (store) => store.add(key, OWN)).catch(() => {});
  const stored = await storedKey();
  if (!stored) throw new Error("This browser does not let the page store a signing key.");
  return stored;
}

/** @param {IDBTransactionMode} mode @param {(store: IDBObjectStore) => IDBRequest} act */
async function inStore(mode, act) {
  const opening = indexedDB.open(DATABASE);
  opening.onupgradeneeded = () => opening.result.createObjectStore(STORE);
  const database = await resultOf(opening);
  try {
    return await resultOf(act(database.transaction(STORE, mode).objectStore(STORE)));
  } finally {
    database.close();
  }
}

/** @template Result @param {IDBRequest<Result>} request @returns {Promise<Result>} */
function resultOf(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** @param {ArrayBuffer} bytes */
function hexOf(bytes) {
  return Array.from(new Uint8Array(bytes), (byte) => byte.toString(16).padStart(2, "0")).join("");
}
