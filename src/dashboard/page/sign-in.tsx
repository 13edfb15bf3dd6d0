import { useState } from 'preact/hooks';
import { NOT_A_TOKEN, session, tokenOf } from './token.js';

/** Prompts for the director's token. */
export function SignIn({ onToken }: { readonly onToken: () => void }) {
  const [trouble, setTrouble] = useState(session.token && 'The director does not accept this token.');
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const field = (event.currentTarget as HTMLFormElement).elements.namedItem('token') as HTMLInputElement;
    const token = tokenOf(field.value);
    if (token === undefined) {
      setTrouble(`This is no token: ${NOT_A_TOKEN}.`);
      return;
    }
    session.token = token;
    onToken();
  };
  return (
    <form class="sign-in" onSubmit={submit}>
      <h1>Flotilla</h1>
      <label for="token">Token of this director</label>
      <input id="token" name="token" type="password" autocomplete="current-password" required />
      {trouble !== undefined && (
        <p class="mark bad" role="alert">
          {trouble}
        </p>
      )}
      <button type="submit">Show the cluster</button>
      <p class="note">It is in the file that the director was started with: --http-token FILE.</p>
    </form>
  );
}
