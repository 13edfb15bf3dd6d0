import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { JobAction } from '../snapshot.js';
import { ask, problemOf } from './live.js';

/** Asks the user to confirm an action, with the action token if necessary, and sends it. */
export function ActionDialog(props: {
  readonly request: JobAction;
  /** Also called after a failure, which often means that the page is out of date. */
  readonly onSent: () => void;
  readonly onClose: () => void;
}) {
  const { request, onSent, onClose } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const [typed, setTyped] = useState('');
  const [isSending, setSending] = useState(false);
  const [trouble, setTrouble] = useState<string | undefined>(undefined);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    setSending(true);
    setTrouble(undefined);
    const problem = await send(request, acceptedToken ?? typed.trim());
    setSending(false);
    setTrouble(problem);
    onSent();
    if (problem === undefined) dialog.current?.close();
  };
  const { label, effect } = TEXTS[request.action];
  return (
    <dialog
      ref={dialog}
      aria-labelledby="action-title"
      onClose={onClose}
      onCancel={(event) => isSending && event.preventDefault()}
    >
      <form onSubmit={submit}>
        <h2 id="action-title">
          {label} {'id' in request ? `${request.id} of ${request.method}` : request.method}?
        </h2>
        <p>{effect}</p>
        {acceptedToken === undefined && <TokenField value={typed} onInput={setTyped} />}
        {trouble !== undefined && (
          <p class="bad" role="alert">
            {trouble}
          </p>
        )}
        <p>
          <button type="button" disabled={isSending} onClick={() => dialog.current?.close()}>
            Back
          </button>
          <button type="submit" disabled={isSending}>
            {isSending ? 'Sending…' : label}
          </button>
        </p>
      </form>
    </dialog>
  );
}

function TokenField({ value, onInput }: { readonly value: string; readonly onInput: (value: string) => void }) {
  return (
    <>
      <label for="action-token">Action token</label>
      <input
        id="action-token"
        type="password"
        autocomplete="off"
        required
        pattern="[ -~]+"
        title="ASCII letters, digits and symbols"
        value={value}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      <p class="note">The page keeps the token until you reload or close it.</p>
    </>
  );
}

/** Returns the problem, or `undefined` if the action has succeeded. */
async function send(request: JobAction, token: string): Promise<string | undefined> {
  const query = new URLSearchParams(Object.entries(request).map(([name, value]) => [name, String(value)]));
  try {
    const response = await ask(`/dashboard/action?${query}`, {
      method: 'POST',
      headers: { 'x-flotilla-action-token': token },
      // Under the page's policy, `no-referrer`, a browser may send `Origin: null`.
      referrerPolicy: 'same-origin',
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (response.ok) acceptedToken = token;
    if (response.status === 403) acceptedToken = undefined;
    return response.ok ? undefined : await problemOf(response);
  } catch {
    return 'the director does not answer; the action may still have taken effect';
  }
}

/** It is only in memory, because browsers write `sessionStorage` to disk. */
let acceptedToken: string | undefined;
/** Longer than a follower waits for the leader, so that its more precise error arrives first. */
const TIMEOUT_MS = 30_000;
const TEXTS: Readonly<Record<JobAction['action'], { readonly label: string; readonly effect: string }>> = {
  retry: { label: 'Retry job', effect: 'The job starts again, and may repeat the effects of its earlier attempts.' },
  cancel: { label: 'Cancel job', effect: 'The job and its unfinished children end, even if they are running.' },
  pause: { label: 'Pause queue', effect: 'No job of this method starts until you resume it. Running jobs continue.' },
  resume: { label: 'Resume queue', effect: 'The waiting jobs of this method can start again.' },
};
