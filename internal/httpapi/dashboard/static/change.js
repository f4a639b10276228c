import { explanation } from "./forms.js";
import { request } from "./request.js";

/** The time in ms after which a response counts as lost. It exceeds actionTimeout in actions.go. */
const responseTimeout = 30_000;

/** The failure of a change. */
export class ChangeError extends Error {
  /**
   * @param {string} message
   * @param {boolean} uncertain says that the change may have been applied
   */
  constructor(message, uncertain) {
    super(message);
    this.uncertain = uncertain;
  }
}

/**
 * Sends a confirmed change, and returns the node's response. Its key makes the node apply it once, even if the
 * browser sends it again. Previews use post.
 * @param {string} path
 * @param {object} body
 * @param {string} [doubt] is added to an error that leaves the outcome unknown
 */
export async function change(path, body, doubt = "The change may have been applied: check that before you repeat it.") {
  const headers = { "Content-Type": "application/json", "Idempotency-Key": crypto.getRandomValues(new Uint32Array(4)).join("-") };
  const options = { method: "POST", headers, body: JSON.stringify(body), signal: AbortSignal.timeout(responseTimeout) };
  const response = await request(`/api/dashboard/${path}`, options).catch(() => null);
  const said = await response?.json().catch(() => null);
  if (!response || (response.ok && !said)) throw new ChangeError(`The node's response did not arrive. ${doubt}`, true);
  if (response.ok) return said;
  const cause = explanation(response.status, said ?? {});
  if (said?.unchanged) throw new ChangeError(`${cause}. Nothing was changed.`, false);
  throw response.status >= 500 ? new ChangeError(`${cause}. ${doubt}`, true) : new ChangeError(cause, false);
}
