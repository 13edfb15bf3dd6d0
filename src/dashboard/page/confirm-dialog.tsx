import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Reply } from './request.js';

/** Asks the user to confirm a change, sends it, and stays open with the reason if it fails. */
export function ConfirmDialog(props: {
  /** The text of the button that confirms. */
  readonly label: string;
  /** What is changed. It follows the label in the heading. */
  readonly subject: string;
  /** Returns the trouble, or `undefined` if the change has succeeded. */
  readonly send: () => Promise<string | undefined>;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}) {
  const { label, subject, send, onClose, children } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const [isSending, setSending] = useState(false);
  const [trouble, setTrouble] = useState<string | undefined>(undefined);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    setSending(true);
    setTrouble(undefined);
    const problem = await send();
    setSending(false);
    setTrouble(problem);
    if (problem === undefined) dialog.current?.close();
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby="confirm-title"
      onClose={onClose}
      onCancel={(event) => isSending && event.preventDefault()}
    >
      <form onSubmit={submit}>
        <h2 id="confirm-title">
          {label} {subject}?
        </h2>
        {children}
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

/** The trouble with a change. Only a status of 4xx proves that nothing has changed. */
export function troubleOfChange({ status, trouble }: Reply<unknown>): string | undefined {
  if (trouble === undefined || (status !== undefined && status < 500)) return trouble;
  return `${trouble}; the action may still have taken effect`;
}
