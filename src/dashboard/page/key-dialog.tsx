import type { KeyView } from '../snapshot.js';
import { ConfirmDialog, troubleOfChange } from './confirm-dialog.js';
import { bytes } from './format.js';
import { request } from './request.js';

export interface KeyChange {
  /** The key as the page showed it when the user chose the change; `undefined` if it did not exist. */
  readonly item: KeyView | undefined;
  /** The new value. `undefined` deletes the key. */
  readonly text: string | undefined;
}

/** Asks the user to confirm a change of a key, and sends it. It fails if the key has changed since. */
export function KeyDialog(props: {
  readonly name: string;
  readonly change: KeyChange;
  readonly onSent: (hasSucceeded: boolean) => void;
  readonly onClose: () => void;
}) {
  const { name, change, onSent, onClose } = props;
  const { item, text } = change;
  const send = async (): Promise<string | undefined> => {
    const query = new URLSearchParams({ key: name, revision: String(item?.revision ?? 0) });
    const init = text === undefined ? { method: 'DELETE' } : { method: 'PUT', body: text };
    const trouble = troubleOfChange(await request(`/dashboard/key?${query}`, init));
    onSent(trouble === undefined);
    return trouble;
  };
  const { label, effect } = textsOf(change);
  return (
    <ConfirmDialog label={label} subject={name} send={send} onClose={onClose}>
      <p>{effect}</p>
      {name.startsWith('flotilla/') && <p class="bad">Locks, actors or schedules may depend on this internal key.</p>}
    </ConfirmDialog>
  );
}

function textsOf({ item, text }: KeyChange): { readonly label: string; readonly effect: string } {
  if (item === undefined) return { label: 'Create key', effect: 'It has no lease, so it stays until it is deleted.' };
  const value = `The value of revision ${item.revision} (${bytes(item.sizeBytes)})`;
  if (text === undefined) return { label: 'Delete key', effect: `${value} is deleted. This cannot be undone.` };
  const lease = item.hasLease ? ' The key keeps its lease.' : '';
  return { label: 'Overwrite key', effect: `${value} is replaced. This cannot be undone.${lease}` };
}
