import { createParser } from 'eventsource-parser';
import type { ClusterHistory, ClusterSnapshot } from '../snapshot.js';

/** The page's data, and the state of its connection to the director. */
export interface LiveState {
  readonly snapshot?: ClusterSnapshot;
  readonly history?: ClusterHistory;
  /** `unauthorized` when the director requires a token. */
  readonly connection: 'connecting' | 'live' | 'lost' | 'unauthorized';
  readonly trouble?: string;
}

/** The token that the user has typed in. It stays in this tab. */
export const session = {
  get token(): string | null {
    return sessionStorage.getItem('token');
  },
  set token(value: string | null) {
    if (value === null) sessionStorage.removeItem('token');
    else sessionStorage.setItem('token', value);
  },
};

/** Sends a request to the director, with the token if there is one. */
export async function ask(path: string, init: RequestInit = {}): Promise<Response> {
  const { token } = session;
  const headers = new Headers(init.headers);
  headers.set('x-flotilla', 'dashboard');
  if (token !== null) headers.set('authorization', `Bearer ${token}`);
  return await fetch(path, { ...init, headers });
}

/**
 * Subscribes to the director's events, and reconnects when they stop. It uses `fetch`, because `EventSource` cannot
 * send a token.
 */
export function follow(onState: (change: Partial<LiveState>) => void): () => void {
  const ended = new AbortController();
  void run(onState, ended.signal);
  return () => ended.abort();
}

/** The version of the director that sent this page. */
let version: string | undefined;

async function run(onState: (change: Partial<LiveState>) => void, signal: AbortSignal): Promise<void> {
  for (let failures = 0; !signal.aborted; failures += 1) {
    const attempt = new AbortController();
    const isOver = AbortSignal.any([signal, attempt.signal]);
    let silence: ReturnType<typeof setTimeout> | undefined;
    const resetTimeout = (): void => {
      clearTimeout(silence);
      silence = setTimeout(() => attempt.abort(), SILENCE_MS);
    };
    try {
      resetTimeout();
      const response = await ask('/dashboard/live', { signal: isOver });
      if (response.status === 401) {
        onState({ connection: 'unauthorized' });
        return;
      }
      if (!response.ok || response.body === null) throw new Error(await problemOf(response));
      const parser = createParser({
        onEvent: ({ event, data }) => {
          failures = 0;
          const change = { [event ?? 'snapshot']: JSON.parse(data) } as Partial<LiveState>;
          // The director was replaced by another version, which has its own page.
          version ??= change.snapshot?.version;
          if (change.snapshot !== undefined && change.snapshot.version !== version) location.reload();
          else onState({ ...change, connection: 'live' });
        },
      });
      const text = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (let part = await text.read(); !part.done; part = await text.read()) {
        resetTimeout();
        parser.feed(part.value);
      }
      onState({ connection: 'lost', trouble: 'the director ended the connection' });
    } catch (error) {
      const trouble = error instanceof TypeError || isOver.aborted ? 'it does not answer' : (error as Error).message;
      onState({ connection: 'lost', trouble });
    } finally {
      clearTimeout(silence);
    }
    await new Promise((resolve) => setTimeout(resolve, Math.min(5_000, 500 * 2 ** failures)));
  }
}

export async function problemOf(response: Response): Promise<string> {
  const text = await response.text();
  try {
    return (JSON.parse(text) as { readonly error: string }).error;
  } catch {
    return text.trim() || `status ${response.status}`;
  }
}

/** The director sends an event every 2 seconds. */
const SILENCE_MS = 10_000;
