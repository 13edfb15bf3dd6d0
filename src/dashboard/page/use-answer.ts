import { useEffect, useState } from 'preact/hooks';
import { ask, problemOf } from './live.js';

/** Neither field is set while the first request is in flight. */
interface Answer<Body> {
  readonly body?: Body;
  readonly trouble?: string;
}

/** Requests JSON from the director whenever `path` or `revision` changes, or `refresh` is called. */
export function useAnswer<Body>(path: string, revision: number): Answer<Body> & { readonly refresh: () => void } {
  const [latest, setLatest] = useState<{ readonly path: string; readonly answer: Answer<Body> } | undefined>(undefined);
  const [round, setRound] = useState(0);
  useEffect(() => {
    const outdated = new AbortController();
    void requestJson<Body>(path, { signal: outdated.signal }).then((answer) => {
      if (!outdated.signal.aborted) setLatest({ path, answer });
    });
    return () => outdated.abort();
  }, [path, revision, round]);
  const answer = latest?.path === path ? latest.answer : {};
  return { ...answer, refresh: () => setRound(round + 1) };
}

/** Never rejects: the answer has either a body or the trouble. */
export async function requestJson<Body>(path: string, init?: RequestInit): Promise<Answer<Body>> {
  try {
    const response = await ask(path, init);
    return response.ok ? { body: (await response.json()) as Body } : { trouble: await problemOf(response) };
  } catch {
    return { trouble: 'the director does not answer' };
  }
}
