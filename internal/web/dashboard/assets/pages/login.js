import { Alert } from "../components/display.js";
import { signIn } from "../lib/api.js";
import { html, useState, withFields } from "../lib/view.js";

/** @import { ApiError } from "../lib/api.js" */

export function LoginPage() {
  const [error, setError] = useState("");
  const submit = withFields(({ token }) =>
    signIn(token).catch((/** @type {ApiError} */ e) => setError(e.status === 401 ? "The token is not correct." : e.message)));
  return html`<main class="login">
    <form class="card form" onSubmit=${submit}>
      <h1 class="brand"><img src="assets/logo.svg" alt="" />Sign in to consumer</h1>
      <p class="muted">Enter the <code>admin.token</code>, or one of the <code>admin.tokens</code>, from the configuration. It is kept until you close this tab.</p>
      <p class="muted">If there is none, open the link that the program has printed in its terminal, or enter the text of <code>~/.local/state/consumer/token</code>. With <code>XDG_STATE_HOME</code>, the file is below that directory.</p>
      <label>Token<input name="token" type="password" autocomplete="current-password" required autofocus /></label>
      ${error && html`<${Alert} title=${error} />`}
      <button class="primary">Sign in</button>
    </form>
  </main>`;
}
