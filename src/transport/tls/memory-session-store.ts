import type { SessionStore } from '../session-store.js';

/** Maximum number of sessions in a store, in memory or in a file. The least recently used are evicted first. */
export const SESSIONS_MAX = 256;
/** Older sessions are not offered. */
export const SESSION_AGE_MS_MAX = 24 * 3_600_000;

/** Keeps up to 256 sessions in memory, with LRU eviction. */
export function createMemorySessionStore(): SessionStore {
  const sessions = new Map<string, Uint8Array>();
  return {
    get(key) {
      const session = sessions.get(key);
      if (session === undefined) return undefined;
      sessions.delete(key);
      sessions.set(key, session);
      return session;
    },
    set(key, session) {
      sessions.delete(key);
      sessions.set(key, Uint8Array.from(session));
      if (sessions.size <= SESSIONS_MAX) return;
      const oldest = sessions.keys().next();
      if (oldest.done !== true) sessions.delete(oldest.value);
    },
    delete(key) {
      sessions.delete(key);
    },
  };
}
