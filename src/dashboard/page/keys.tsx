import { useEffect, useRef, useState } from 'preact/hooks';
import type { KeysPage, KeyView, MetadataAccess } from '../snapshot.js';
import { bytes } from './format.js';
import { KeyValue } from './key-value.js';
import { Panel } from './panel.js';
import { requestJson } from './use-answer.js';

/** Lists metadata keys by prefix, and shows the value of the selected one. */
export function Keys({ access }: { readonly access: MetadataAccess }) {
  const [prefix, setPrefix] = useState('');
  const [page, setPage] = useState<KeysPage | undefined>(undefined);
  const [open, setOpen] = useState<string | undefined>(undefined);
  const [trouble, setTrouble] = useState<string | undefined>(undefined);
  const latest = useRef(0);
  const load = async (after?: string): Promise<void> => {
    latest.current += 1;
    const own = latest.current;
    const query = new URLSearchParams({ prefix, ...(after === undefined ? {} : { after }) });
    const { body: next, trouble: error } = await requestJson<KeysPage>(`/dashboard/keys?${query}`);
    if (own !== latest.current) return;
    setTrouble(error);
    if (next === undefined) return;
    setPage((before) => (after === undefined ? next : { ...next, keys: [...(before?.keys ?? []), ...next.keys] }));
  };
  useEffect(() => {
    if (access !== 'none') void load();
  }, [prefix, access]);
  if (access === 'none') return null;
  const keys = page?.keys ?? [];
  const isNew = open !== undefined && !keys.some(({ key }) => key === open);
  return (
    <Panel id="keys" title="Key-value store" note={access === 'read' ? 'read-only' : 'can be changed'}>
      <form class="filter" onSubmit={(event) => event.preventDefault()}>
        <label for="prefix">Keys that begin with</label>
        <input
          id="prefix"
          value={prefix}
          placeholder="flotilla/ shows internal keys"
          autocomplete="off"
          spellcheck={false}
          onInput={(event) => setPrefix(event.currentTarget.value)}
        />
        <button type="button" onClick={() => void load()}>
          Refresh
        </button>
        {access === 'write' && prefix !== '' && !keys.some(({ key }) => key === prefix) && (
          <button type="button" onClick={() => setOpen(prefix)}>
            New key
          </button>
        )}
      </form>
      {trouble !== undefined && <p class="mark bad">{trouble}</p>}
      {isNew && <KeyValue name={open} access={access} onDone={() => setOpen(undefined)} onChange={() => void load()} />}
      {page !== undefined && keys.length === 0 && <p class="note">No key has this prefix.</p>}
      <ul class="keys">
        {keys.map((item) => (
          <li key={item.key}>
            <KeyRow
              item={item}
              isOpen={open === item.key}
              onOpen={() => setOpen(open === item.key ? undefined : item.key)}
            />
            {open === item.key && (
              <KeyValue
                name={item.key}
                access={access}
                onDone={() => setOpen(undefined)}
                onChange={() => void load()}
              />
            )}
          </li>
        ))}
      </ul>
      {page?.more === true && (
        <button type="button" onClick={() => void load(keys.at(-1)?.key)}>
          More keys
        </button>
      )}
    </Panel>
  );
}

function KeyRow(props: { readonly item: KeyView; readonly isOpen: boolean; readonly onOpen: () => void }) {
  const { item, isOpen, onOpen } = props;
  return (
    <button type="button" class="key" aria-expanded={isOpen} onClick={onOpen}>
      <span class="name">{item.key}</span>
      <span class="value">{item.encoding === 'text' ? item.value : 'bytes'}</span>
      <span class="size">
        {bytes(item.sizeBytes)}, revision {item.revision}
      </span>
    </button>
  );
}
