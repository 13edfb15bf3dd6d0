import type { ClusterClient } from 'flotilla-rpc';
import { Archive, type Page } from './service.js';

// ANCHOR: client
/** Receives many messages from the worker. Leaving the loop cancels the call, and the worker stops. */
export async function firstPages(client: ClusterClient, count: number): Promise<Page[]> {
  const pages: Page[] = [];
  for await (const page of client.service(Archive).pages({ from: 1 })) {
    if (pages.push(page) >= count) break;
  }
  return pages;
}

/** Sends many messages to the worker. The iterable is read only as fast as the worker receives. */
export async function sha256(client: ClusterClient, chunks: Iterable<Uint8Array>): Promise<string> {
  const digest = await client.service(Archive).digest(chunks, { timeoutMs: 10_000 });
  return digest.sha256;
}

/** Sends and receives at the same time: the first answers arrive while later chunks are still being sent. */
export async function compressed(client: ClusterClient, chunks: Iterable<Uint8Array>): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const part of client.service(Archive).compress(chunks)) parts.push(part);
  return Buffer.concat(parts);
}
// ANCHOR_END: client
