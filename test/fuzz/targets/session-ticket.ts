import { deepStrictEqual } from 'node:assert';
import { nodeId } from '../../../src/base/index.js';
import { decodeTicket, encodeTicket } from '../../../src/transport/memory/handshake.js';
import { parseSessions } from '../../../src/transport/tls/file-session-store.js';

const client = { id: nodeId('c'), role: 'client', fingerprint: 'ab', notAfterMs: 5 } as const;
const server = { id: nodeId('d1'), role: 'director', fingerprint: 'cd', notAfterMs: Number.POSITIVE_INFINITY } as const;
const sessions = { 'director@127.0.0.1:7401': { session: 'dGlja2V0', savedAtMs: 5 } };

export function seeds(): Uint8Array[] {
  return [encodeTicket({ key: '00ff', client, server }), Buffer.from(JSON.stringify({ version: 1, sessions }))];
}

/** The tickets of the in-memory transport, and the file of QUIC tickets. Their content is opaque to clients. */
export function fuzz(data: Buffer): void {
  const ticket = decodeTicket(data);
  if (ticket !== undefined) deepStrictEqual(decodeTicket(encodeTicket(ticket)), ticket);
  const stored = storedSessions(data.toString());
  const text = JSON.stringify({ version: 1, sessions: Object.fromEntries(stored) });
  deepStrictEqual(parseSessions(text), stored);
}

function storedSessions(text: string): ReturnType<typeof parseSessions> {
  try {
    return parseSessions(text);
  } catch (error) {
    if (error instanceof SyntaxError) return new Map();
    throw error;
  }
}
