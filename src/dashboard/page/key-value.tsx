import { useState } from 'preact/hooks';
import type { KeyView } from '../snapshot.js';
import { bytes } from './format.js';
import { type KeyChange, KeyDialog } from './key-dialog.js';
import { OutOfDate } from './panel.js';
import { useAnswer } from './use-answer.js';

/** The value of one key, which can be changed if the director allows it. */
export function KeyValue(props: { readonly name: string; readonly mayWrite: boolean; readonly onChanged: () => void }) {
  const { name, mayWrite, onChanged } = props;
  const answer = useAnswer<{ readonly item?: KeyView }>(`/dashboard/key?${new URLSearchParams({ key: name })}`);
  const { body, trouble, refresh } = answer;
  const [draft, setDraft] = useDraft(name);
  const [change, setChange] = useState<KeyChange | undefined>(undefined);
  const item = body?.item;
  const revision = item?.revision ?? 0;
  const isEditable = mayWrite && body !== undefined && item?.whyReadOnly === undefined;
  const hasConflict = body !== undefined && draft !== undefined && draft.revision !== revision;
  const text = draft?.text ?? item?.value ?? '';
  const onSent = (hasSucceeded: boolean): void => {
    if (hasSucceeded) {
      setDraft(undefined);
      onChanged();
    } else refresh();
  };
  return (
    <div class="open-key">
      {body === undefined ? <p class="note">{trouble ?? 'Loading…'}</p> : <OutOfDate trouble={trouble} />}
      {(isEditable || draft !== undefined) && (
        <textarea
          aria-label={`value of ${name}`}
          rows={Math.min(16, text.split('\n').length + 1)}
          spellcheck={false}
          value={text}
          onInput={(event) => setDraft({ text: event.currentTarget.value, revision: draft?.revision ?? revision })}
        />
      )}
      {hasConflict && <Conflict item={item} />}
      {item !== undefined && (hasConflict || !isEditable) && <StoredValue item={item} />}
      {body !== undefined && item === undefined && !hasConflict && <p class="note">This key does not exist.</p>}
      {item?.hasLease === true && <p class="note">It is deleted when its lease ends.</p>}
      {mayWrite && item?.whyReadOnly !== undefined && <p class="note">It cannot be edited here: {item.whyReadOnly}.</p>}
      <p>
        {isEditable && (
          <button type="button" disabled={draft === undefined} onClick={() => setChange({ item, text })}>
            {saveLabel(item, hasConflict)}
          </button>
        )}
        {draft !== undefined && (
          <button type="button" onClick={() => setDraft(undefined)}>
            Discard my text
          </button>
        )}
        {mayWrite && item !== undefined && (
          <button type="button" onClick={() => setChange({ item, text: undefined })}>
            Delete
          </button>
        )}
      </p>
      {change !== undefined && (
        <KeyDialog name={name} change={change} onSent={onSent} onClose={() => setChange(undefined)} />
      )}
    </div>
  );
}

function saveLabel(item: KeyView | undefined, hasConflict: boolean): string {
  if (item === undefined) return 'Create';
  return hasConflict ? 'Overwrite with my text' : 'Save';
}

function Conflict({ item }: { readonly item: KeyView | undefined }) {
  return (
    <p class="bad" role="alert">
      {item === undefined
        ? 'While you were editing, this key was deleted or its lease ended. Your text is not saved.'
        : 'While you were editing, this key was written. Your text is not saved. The key now has this value:'}
    </p>
  );
}

function StoredValue({ item }: { readonly item: KeyView }) {
  const { value, encoding, isTruncated, sizeBytes } = item;
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the value must be scrollable with the keyboard */}
      <pre tabIndex={0}>{encoding === 'text' ? indented(value) : value}</pre>
      {encoding === 'base64' && <p class="note">The bytes are shown in base64.</p>}
      {isTruncated && <p class="note">This is only the beginning of {bytes(sizeBytes)}.</p>}
    </>
  );
}

/** Pretty-prints JSON, unless that would change more than whitespace, such as the digits of a large number. */
function indented(text: string): string {
  try {
    const json: unknown = JSON.parse(text);
    return JSON.stringify(json) === text.trim() ? JSON.stringify(json, null, 2) : text;
  } catch {
    return text;
  }
}

/** A text that the user has typed and not saved. */
interface Draft {
  readonly text: string;
  /** The revision of the value from which it began; 0 if the key did not exist. */
  readonly revision: number;
}

export function hasDraft(name: string): boolean {
  return drafts.has(name);
}

function useDraft(name: string): readonly [Draft | undefined, (draft: Draft | undefined) => void] {
  const [draft, setDraft] = useState(drafts.get(name));
  const store = (next: Draft | undefined): void => {
    if (next === undefined) drafts.delete(name);
    else drafts.set(name, next);
    setDraft(next);
  };
  return [draft, store];
}

/** The drafts by key. They outlive their editors, and the browser asks before it leaves a page that has one. */
const drafts = new Map<string, Draft>();
addEventListener('beforeunload', (event) => {
  if (drafts.size > 0) event.preventDefault();
});
