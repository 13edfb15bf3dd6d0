import type { Metadata } from '../metadata/index.js';

/**
 * Yields the names of the services that have keys under `prefix`. It reads one key of each and skips the rest, of which there may
 * be millions.
 *
 * @throws RpcError as `Metadata.range`
 */
export async function* listServices(metadata: Metadata, prefix: string, signal?: AbortSignal): AsyncGenerator<string> {
  const endOf = (folder: string): string => `${folder.slice(0, -1)}0`;
  for (let from = prefix; ;) {
    const { items } = await metadata.range({ from, to: endOf(prefix) }, { limit: 1, keysOnly: true, signal });
    if (items[0] === undefined) return;
    const [name = '', rest] = items[0].key.slice(prefix.length).split('/');
    if (rest !== undefined) yield name;
    from = rest === undefined ? `${items[0].key}\u0001` : endOf(`${prefix}${name}/`);
  }
}
