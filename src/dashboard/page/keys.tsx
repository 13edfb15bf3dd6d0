import { useState } from 'preact/hooks';
import type { KeysPage, KeyView, MetadataAccess } from '../snapshot.js';
import { bytes } from './format.js';
import { hasDraft, KeyValue } from './key-value.js';
import { Mark, Panel } from './panel.js';
import { useAnswer } from './use-answer.js';

/** Lists metadata keys by prefix, one page at a time, and shows the value of the selected one. */
export function Keys({ access }: { readonly access: Exclude<MetadataAccess, 'none'> }) {
  const [prefix, setPrefix] = useState('');
  // The last key on each earlier page.
  const [pageEnds, setPageEnds] = useState<readonly string[]>([]);
  const [open, setOpen] = useState<string | undefined>(undefined);
  const after = pageEnds.at(-1);
  const query = new URLSearchParams({ prefix, ...(after === undefined ? {} : { after }) });
  const { body: page, trouble, refresh } = useAnswer<KeysPage>(`/dashboard/keys?${query}`);
  const items = new Map(page?.keys.map((item) => [item.key, item]));
  const last = page?.keys.at(-1);
  // The open key stays, even if it is new, deleted or on another page.
  const names = open === undefined || items.has(open) ? [...items.keys()] : [open, ...items.keys()];
  const filter = (text: string): void => {
    setPrefix(text);
    setPageEnds([]);
  };
  const onChanged = (): void => {
    setOpen(undefined);
    refresh();
  };
  return (
    <Panel
      id="keys"
      title="Key-value store"
      note={access === 'read' ? 'read-only' : 'can be changed'}
      trouble={trouble}
    >
      <div class="filter">
        <label for="prefix">Keys that begin with</label>
        <input
          id="prefix"
          value={prefix}
          placeholder="flotilla/ shows internal keys"
          autocomplete="off"
          spellcheck={false}
          onInput={(event) => filter(event.currentTarget.value)}
        />
        {access === 'write' && prefix !== '' && !items.has(prefix) && (
          <button type="button" onClick={() => setOpen(prefix)}>
            New key
          </button>
        )}
      </div>
      {page !== undefined && names.length === 0 && <p class="note">No key has this prefix.</p>}
      <ul class="keys">
        {names.map((name) => (
          <li key={name}>
            <KeyRow
              name={name}
              item={items.get(name)}
              isOpen={open === name}
              onOpen={() => setOpen(open === name ? undefined : name)}
            />
            {open === name && <KeyValue name={name} mayWrite={access === 'write'} onChanged={onChanged} />}
          </li>
        ))}
      </ul>
      {after !== undefined && (
        <button type="button" onClick={() => setPageEnds(pageEnds.slice(0, -1))}>
          Previous
        </button>
      )}
      {page?.more === true && last !== undefined && (
        <button type="button" onClick={() => setPageEnds([...pageEnds, last.key])}>
          Next
        </button>
      )}
    </Panel>
  );
}

function KeyRow(props: {
  readonly name: string;
  /** `undefined` if the key is not in the list. */
  readonly item: KeyView | undefined;
  readonly isOpen: boolean;
  readonly onOpen: () => void;
}) {
  const { name, item, isOpen, onOpen } = props;
  return (
    <button type="button" class="key" aria-expanded={isOpen} onClick={onOpen}>
      <span class="name">{name}</span>
      <span class="value">{item?.encoding === 'base64' ? 'bytes' : item?.value}</span>
      <span class="size">
        {!isOpen && hasDraft(name) ? (
          <Mark level="warn">not saved</Mark>
        ) : (
          item && `${bytes(item.sizeBytes)}, revision ${item.revision}`
        )}
      </span>
    </button>
  );
}
