// What a page keeps for Back and Forward. It lives in memory, so a reload or a logout ends it.

const maxKept = 5;

/** @type {Map<number, unknown>} by the id in an entry of the browser's history, the least recently used first */
const all = new Map();

/**
 * Returns what the present entry of the history has kept, or makes and keeps it.
 * @template T
 * @param {() => T} make
 * @returns {T}
 */
export function kept(make) {
  const id = history.state?.kept ?? Math.random();
  const value = /** @type {T} */ (all.get(id) ?? make());
  all.delete(id);
  all.set(id, value);
  for (const old of [...all.keys()].slice(0, -maxKept)) all.delete(old);
  history.replaceState({ ...history.state, kept: id }, "");
  return value;
}
