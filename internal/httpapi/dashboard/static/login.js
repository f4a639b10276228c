import { h, text } from "./dom.js";
import { post, session } from "./forms.js";
import { forgetPassword } from "./password-login.js";
import { home, root } from "./request.js";

/** Takes the code that the identity provider has sent the browser back with. Returns why that failed, or "". */
export async function finishLogin() {
  if (location.pathname !== `${root}ui/callback`) return "";
  const query = new URLSearchParams(location.search);
  history.replaceState(null, "", `${root}ui/`);
  if (!query.get("code")) return `The identity provider refused the login: ${(query.get("error_description") || query.get("error") || "it sent no code").slice(0, 200)}`;
  try {
    const { page } = await post("login", { console: home, state: query.get("state"), code: query.get("code") });
    history.replaceState(null, "", `${root}ui/${page}`);
    return "";
  } catch (err) {
    return /** @type {Error} */ (err).message;
  }
}

/**
 * Returns the login page.
 * @param {string} title
 * @param {string} [problem]
 * @param {string} [provider] the URL of the identity provider's own logout
 */
export function loginPage(title, problem, provider) {
  const said = h("p", { class: "problem", role: "alert" }, problem);
  const signOn = async () => {
    try {
      const page = location.pathname.slice(`${root}ui/`.length) + location.search;
      location.assign((await post("login", { console: home, page })).provider);
    } catch (err) {
      text(said, /** @type {Error} */ (err).message);
    }
  };
  const ways = session.sign_on
    ? [h("button", { type: "button", id: "sign-on", class: "primary", onclick: signOn }, "Log in with single sign-on"), h("a", { href: `${home}?password` }, "Log in with a password")]
    : h("a", { href: home }, "Log in again");
  return h("section", { class: "card login" }, h("h1", {}, title), said, ways, provider && h("a", { href: provider }, "Log out of the identity provider too"));
}

/**
 * Ends the login. No request may follow, or the browser may ask for a password again.
 * @returns {Promise<{provider?: string, warning?: string}>}
 */
export async function logOut() {
  if (session.signed_on) return post("logout", { console: home });
  const out = await post("logout", {});
  await forgetPassword();
  return out;
}
