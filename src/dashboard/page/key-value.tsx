import { useEffect, useState } from 'preact/hooks';
import type { KeyView, MetadataAccess } from '../snapshot.js';
import { bytes } from './format.js';
import { ask, problemOf } from './live.js';
import { requestJson } from './use-answer.js';

/** The value of one key, which can be changed if the director allows it. */
export function KeyValue(props: {
  readonly name: string;
  readonly access: MetadataAccess;
  readonly onDone: () => void;
  readonly onChange: () => void;
}) {
  const { name, access, onDone, onChange } = props;
  const [item, setItem] = useState<KeyView | undefined>(undefined);
  const [draft, setDraft] = useState<string | undefined>(undefined);
  const [trouble, setTrouble] = useState<string | undefined>(undefined);
  const path = `/dashboard/key?${new URLSearchParams({ key: name })}`;
  useEffect(() => {
    const load = async (): Promise<void> => {
      const response = await ask(path);
      if (response.ok) setItem((await response.json()) as KeyView);
      else if (response.status !== 404) setTrouble(await problemOf(response));
    };
    load().catch(() => setTrouble('the director does not answer'));
  }, [path]);
  const change = async (init: RequestInit): Promise<void> => {
    const { trouble: error } = await requestJson(path, init);
    if (error !== undefined) return setTrouble(error);
    onChange();
    onDone();
  };
  const isWhole = item === undefined || (item.encoding === 'text' && item.sizeBytes <= SHOWN_BYTES);
  const canChange = access === 'write' && isWhole;
  const text = draft ?? textOf(item, canChange);
  return (
    <div class="open-key">
      {canChange ? (
        <textarea
          aria-label={`value of ${name}`}
          rows={Math.min(16, text.split('\n').length + 1)}
          value={text}
          onInput={(event) => setDraft(event.currentTarget.value)}
        />
      ) : (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the value must be scrollable with the keyboard
        <pre tabIndex={0}>{text}</pre>
      )}
      {item !== undefined && item.sizeBytes > SHOWN_BYTES && (
        <p class="note">the first 64 kB of {bytes(item.sizeBytes)}</p>
      )}
      {item?.hasLease === true && <p class="note">It is deleted when its lease ends.</p>}
      {trouble !== undefined && <p class="mark bad">{trouble}</p>}
      {canChange && (
        <p>
          <button
            type="button"
            disabled={draft === undefined}
            onClick={() => void change({ method: 'PUT', body: text })}
          >
            Save
          </button>
          {item !== undefined && (
            <button type="button" onClick={() => void change({ method: 'DELETE' })}>
              Delete
            </button>
          )}
        </p>
      )}
    </div>
  );
}

/** Pretty-prints JSON, unless the value is editable: the added whitespace would be saved. */
function textOf(item: KeyView | undefined, canChange: boolean): string {
  const { value, encoding } = item ?? { value: '', encoding: 'text' };
  if (canChange || encoding === 'base64' || !/^\s*[[{]/.test(value)) return value;
  try {
    return JSON.stringify(JSON.parse(value), null, 2);
  } catch {
    return value;
  }
}

const SHOWN_BYTES = 65_536;
