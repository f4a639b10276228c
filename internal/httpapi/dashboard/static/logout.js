import { post } from "./forms.js";

/** Makes the browser forget the password. No request may follow, or the browser asks for one again. */
export async function forgetPassword() {
  await post("logout", {});
  await new Promise((resolve, reject) => {
    // Unlike fetch, this replaces the browser's cached login, and shows no prompt when the node refuses it.
    const request = new XMLHttpRequest();
    request.open("GET", `${location.origin}/ui/forget-password`, true, "logged-out", "none");
    request.onloadend = () => (request.status === 401 ? resolve(null) : reject(new Error("The node does not respond.")));
    request.send();
  });
}
