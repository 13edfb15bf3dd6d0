import { useState } from 'preact/hooks';
import type { JobAction } from '../snapshot.js';
import { ConfirmDialog, troubleOfChange } from './confirm-dialog.js';
import { request } from './request.js';
import { NOT_A_TOKEN, tokenOf } from './token.js';

/** Asks the user to confirm an action, with the action token if necessary, and sends it. */
export function ActionDialog(props: {
  readonly request: JobAction;
  /** Also called after a failure, which often means that the page is out of date. */
  readonly onSent: () => void;
  readonly onClose: () => void;
}) {
  const { request: action, onSent, onClose } = props;
  const [typed, setTyped] = useState('');
  const confirm = async (): Promise<string | undefined> => {
    const token = acceptedToken ?? tokenOf(typed);
    if (token === undefined) return NOT_A_TOKEN;
    const trouble = await send(action, token);
    onSent();
    return trouble;
  };
  const { label, effect } = TEXTS[action.action];
  const subject = 'id' in action ? `${action.id} of ${action.method}` : action.method;
  return (
    <ConfirmDialog label={label} subject={subject} send={confirm} onClose={onClose}>
      <p>{effect}</p>
      {acceptedToken === undefined && <TokenField value={typed} onInput={setTyped} />}
    </ConfirmDialog>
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
        value={value}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      <p class="note">The page keeps the token until you reload or close it.</p>
    </>
  );
}

/** Returns the problem, or `undefined` if the action has succeeded. */
async function send(action: JobAction, token: string): Promise<string | undefined> {
  const query = new URLSearchParams(Object.entries(action).map(([name, value]) => [name, String(value)]));
  const reply = await request(`/dashboard/action?${query}`, {
    method: 'POST',
    headers: { 'x-flotilla-action-token': token },
    // Under the page's policy, `no-referrer`, a browser may send `Origin: null`.
    referrerPolicy: 'same-origin',
  });
  if (reply.status === 200) acceptedToken = token;
  if (reply.status === 403) acceptedToken = undefined;
  return troubleOfChange(reply);
}

/** It is only in memory, because browsers write `sessionStorage` to disk. */
let acceptedToken: string | undefined;
const TEXTS: Readonly<Record<JobAction['action'], { readonly label: string; readonly effect: string }>> = {
  retry: { label: 'Retry job', effect: 'The job starts again, and may repeat the effects of its earlier attempts.' },
  cancel: { label: 'Cancel job', effect: 'The job and its unfinished children end, even if they are running.' },
  pause: { label: 'Pause queue', effect: 'No job of this method starts until you resume it. Running jobs continue.' },
  resume: { label: 'Resume queue', effect: 'The waiting jobs of this method can start again.' },
};
