/** Stores a client's TLS sessions, so that later connections can resume them. It may outlive the process. */
export interface SessionStore {
  get(key: string): Uint8Array | undefined;
  set(key: string, session: Uint8Array): void;
  delete(key: string): void;
}
