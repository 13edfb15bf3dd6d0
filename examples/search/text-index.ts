import { hash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdir, opendir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { Doc, Found, Hit, Query } from './service.js';

/** A full-text index in memory. Its documents are files in a folder that all workers share. */
export class TextIndex {
  private readonly sql = new DatabaseSync(':memory:').createTagStore();
  private readonly versions = new Map<string, { row: number; token: number }>();
  private readonly folder: string;
  private readonly token: number;

  constructor(partition: number, fencingToken: number) {
    this.folder = join(process.env.SEARCH_FOLDER ?? 'documents', String(partition));
    this.token = fencingToken;
    this.sql.db.exec('CREATE VIRTUAL TABLE docs USING fts5(id UNINDEXED, body)');
  }

  /** Indexes all files, and returns the number of documents. */
  async load(signal: AbortSignal): Promise<number> {
    await mkdir(this.folder, { recursive: true });
    for await (const { name } of await opendir(this.folder)) {
      signal.throwIfAborted();
      if (name.endsWith('.json')) this.indexFile(join(this.folder, name));
    }
    return this.versions.size;
  }

  /** The file's name has the fencing token, so a former owner cannot overwrite a newer version. */
  async put({ id, body }: Doc): Promise<void> {
    const temporary = join(this.folder, `${randomUUID()}.tmp`);
    const path = join(this.folder, `${hash('sha256', id)}.${this.token}.json`);
    await writeFile(temporary, JSON.stringify({ id, body, token: this.token }));
    await rename(temporary, path);
    this.indexFile(path);
  }

  query({ text, limit }: Query): Found {
    // Quoted words cannot be operators of FTS5.
    const words = (text.match(/[\p{L}\p{N}]+/gu) ?? ['']).map((word) => `"${word}"`).join(' ');
    const hits = this.sql.all`SELECT id, -rank AS score, substr(body, 1, 80) AS snippet
      FROM docs(${words}) ORDER BY rank LIMIT ${limit}` as Hit[];
    return { hits, total: Number(this.sql.get`SELECT count(*) AS total FROM docs(${words})`?.total) };
  }

  close(): void {
    this.sql.db.close();
  }

  private indexFile(path: string): void {
    const { id, body, token } = JSON.parse(readFileSync(path, 'utf8')) as Doc & { token: number };
    const latest = this.versions.get(id) ?? { row: this.versions.size, token };
    if (token < latest.token) return;
    this.sql.run`REPLACE INTO docs(rowid, id, body) VALUES(${latest.row}, ${id}, ${body})`;
    this.versions.set(id, { row: latest.row, token });
  }
}
