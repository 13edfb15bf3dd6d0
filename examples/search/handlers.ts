import { implement } from 'flotilla-rpc';
import { implementPartitioned } from 'flotilla-rpc/partitions';
import { Index, Search } from './service.js';
import { TextIndex } from './text-index.js';

// ANCHOR: implement
export const indexes = implementPartitioned(Index, {
  async open({ number, fencingToken, signal }) {
    const index = new TextIndex(number, fencingToken);
    await index.load(signal);
    return index;
  },
  close: (index) => index.close(),
  handlers: {
    put: (index, doc) => index.put(doc),
    query: (index, query) => index.query(query),
    reindex: (index, _input, { signal }) => index.load(signal),
  },
});
// ANCHOR_END: implement

export const search = implement(Search, {
  // ANCHOR: call
  put: (doc, { client }) => Index.at(client, { key: doc.id }).put(doc),
  async query(query, { client }) {
    const parts = await Index.all(client).query(query);
    const found = parts.filter((part) => part.ok).map(({ value }) => value);
    const hits = found.flatMap((part) => part.hits).sort((a, b) => b.score - a.score);
    const total = found.reduce((sum, part) => sum + part.total, 0);
    const missing = parts.filter((part) => !part.ok).map(({ partition, error }) => ({ partition, code: error.code }));
    return { hits: hits.slice(0, query.limit), total, missing };
  },
  // ANCHOR_END: call
  async *reindex(_input, { client }) {
    for await (const part of Index.all(client).reindex(undefined, { timeoutMs: 600_000 })) {
      if (!part.ok) throw part.error;
      yield { partition: part.partition, documents: part.value };
    }
  },
});
