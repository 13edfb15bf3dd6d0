import { session } from './token.js';

/** The outcome of a request: a body, or the trouble. */
export interface Reply<Body> {
  /** Missing if the director has not answered. */
  readonly status?: number;
  readonly body?: Body;
  readonly trouble?: string;
}

/** Sends a request to the director, with the token if there is one. Never rejects. */
export async function request<Body>(path: string, init: RequestInit = {}): Promise<Reply<Body>> {
  try {
    const { token } = session;
    const headers = new Headers(init.headers);
    headers.set('x-flotilla', 'dashboard');
    if (token !== undefined) headers.set('authorization', `Bearer ${token}`);
    const signal = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(init.signal ? [init.signal] : [])]);
    const response = await fetch(path, { ...init, headers, signal });
    const { ok, status } = response;
    return ok ? { status, body: (await response.json()) as Body } : { status, trouble: await problemOf(response) };
  } catch {
    return { trouble: NO_ANSWER };
  }
}

async function problemOf(response: Response): Promise<string> {
  const text = await response.text();
  try {
    return (JSON.parse(text) as { readonly error?: string }).error ?? text;
  } catch {
    return text.trim() || `status ${response.status}`;
  }
}

export const NO_ANSWER = 'the director does not answer';
/** Longer than a follower waits for the leader, so that its more precise error arrives first. */
const TIMEOUT_MS = 30_000;
